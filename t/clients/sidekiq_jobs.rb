# A job for Sidekiq. Run with a port, this file enqueues jobs in database 3. See job_queues.py.
begin
  require 'sidekiq'
rescue LoadError
  exit 77
end

Redis.silence_deprecations = true
Sidekiq.options[:poll_interval_average] = 0.2

class Note
  include Sidekiq::Worker
  sidekiq_options retry: 0

  def perform(number)
    raise 'negative' if number.negative?

    Sidekiq.redis { |redis| redis.rpush('done', number) }
  end
end

if $PROGRAM_NAME == __FILE__
  Sidekiq.redis = { url: "redis://127.0.0.1:#{ARGV[0]}/3" }
  (-1..99).each { |number| Note.set(queue: number.odd? ? 'high' : 'default').perform_async(number) }
  Note.perform_in(0.5, 100)
end
