# Rails' RedisCacheStore, in database 5. See redis_clients.py.
begin
  require "active_support"
  require "active_support/cache"
  require "redis"
rescue LoadError
  exit 77
end

def same(got, expected, what)
  abort "#{what}: #{got.inspect[0, 300]} instead of #{expected.inspect[0, 300]}" unless got == expected
end

# By default the store turns connection errors into misses.
def store(port, namespace)
  ActiveSupport::Cache.lookup_store(
    :redis_cache_store, url: "redis://127.0.0.1:#{port}/5", namespace: namespace,
    connect_timeout: 60, read_timeout: 60, write_timeout: 60,
    error_handler: ->(exception:, **) { raise exception })
end

Redis.silence_deprecations = true
one, other, apart = store(ARGV[0], "app"), store(ARGV[1], "app"), store(ARGV[1], nil)
values = (10..69).to_h { |n| ["views/#{n}", { id: n }] }

one.write_multi(values)
same other.read_multi(*values.keys, "none"), values, "read_multi"
same other.fetch_multi("views/10", "new") { |key| key }, { "views/10" => { id: 10 }, "new" => "new" }, "fetch_multi"
same one.fetch("page", expires_in: 600.5) { "first" }, "first", "a computed value"
same other.fetch("page") { "second" }, "first", "a cached value"
same other.write("page", "third", unless_exist: true), false, "unless_exist"

long = "fragments/" + "with spaces/" * 200
one.write(long, "x" * 100_000)
same other.read(long), "x" * 100_000, "a long key"
same one.increment("hits", 2, expires_in: 600), 2, "increment"
same other.decrement("hits", 5), -3, "decrement"

one.delete_matched("views/1*")
same one.delete_multi(["views/20", "views/21"]), 2, "delete_multi"
same other.read_multi(*values.keys).size, 48, "the rest"

apart.write("kept", 1)
one.clear
same other.read_multi(*values.keys, "page", long), {}, "a cleared namespace"
same apart.read("kept"), 1, "another namespace"
store(ARGV[0], nil).clear
same apart.read("kept"), nil, "a cleared database"
