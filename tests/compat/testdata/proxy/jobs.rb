# Uses Sidekiq with nothing but REDIS_URL; see proxy_test.go.
class Record
  include Sidekiq::Worker

  def perform(n)
    Sidekiq.redis { |db| db.rpush(ENV["KEY"], n) }
  end
end

Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::WARN
Thread.abort_on_exception = true
Thread.new do
  (0..).each do |n|
    Record.perform_async(n)
    $stdout.write("acknowledged #{n}\n")
    sleep 0.02
  end
end
