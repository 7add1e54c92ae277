# redis-rb as a Cluster or Sentinel client. See smart_scenario.py.
require 'redis'

MODE, *PORTS = ARGV
LOGIN = ENV['APP_PASSWORD'] ? { username: 'app', password: ENV['APP_PASSWORD'], ssl: true } : {}
SEEDS = PORTS.map { |port| { host: '127.0.0.1', port: port.to_i, **LOGIN } }

def new_client
  MODE == 'cluster' ? Redis.new(cluster: SEEDS, **LOGIN) : Redis.new(host: 'mymaster', sentinels: SEEDS, **LOGIN)
end

def receive(channel)
  subscriber = new_client
  subscriber.subscribe(channel) { |on| on.message { |_, message| return message } }
ensure
  subscriber&.close
end

client = nil
$stdout.sync = true
$stdin.each_line do |line|
  name, *words = line.split
  result = case name
           when 'connect' then (client = new_client).get('up')
           when 'set', 'get', 'publish' then client.public_send(name, *words)
           when 'scan' then client.scan_each(match: words[0], count: 100).to_a
           when 'pipeline' then client.pipelined { |batch| words.each { |key| batch.incr(key) } }
           when 'multi' then client.multi { |batch| words.each { |key| batch.incr(key) } }
           when 'script' then client.eval("return redis.call('INCR', KEYS[1])", keys: words)
           when 'receive' then receive(*words)
           end
  puts ['ok', *result].join(' ')
rescue Redis::BaseError => e
  puts "error #{e.inspect}"
end
