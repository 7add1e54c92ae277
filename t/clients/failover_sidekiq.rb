# A job for Sidekiq. Run by itself, this file enqueues jobs. See queue_failover.py.
require 'sidekiq'

Redis.silence_deprecations = true

def log(number)
  File.write(ENV.fetch('JOB_LOG'), "#{number}\n", mode: 'a')
end

class Note
  include Sidekiq::Worker

  def perform(number)
    log(number)
  end
end

if $PROGRAM_NAME == __FILE__
  (1..1_000_000).each do |number|
    Note.perform_async(number)
    log(number)
  rescue Redis::BaseError
    sleep 0.01
  end
end
