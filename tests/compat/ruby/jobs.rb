# The chains of queues_test.go on Sidekiq: REDIS_URL=... CHAINS=n [GATES=dir] sidekiq -r ./jobs.rb
require "sidekiq"

class Step
  include Sidekiq::Worker

  def perform(chain, n)
    if !ENV["GATES"].to_s.empty? && n > 0 && n % 10 == 0
      gate = File.join(ENV["GATES"], "sidekiq:#{chain}:#{n}")
      File.write(gate, "")
      sleep 0.01 while File.exist?(gate)
    end
    Sidekiq.redis { |db| db.rpush("sidekiq:#{chain}", n) }
    Step.perform_async(chain, n + 1)
  end
end

# After a timeout the client repeats its command, and a busy machine would double a job.
Sidekiq.configure_server { |config| config.redis = {network_timeout: 60} }
Integer(ENV["CHAINS"]).times { |chain| Step.perform_async(chain, 0) }
