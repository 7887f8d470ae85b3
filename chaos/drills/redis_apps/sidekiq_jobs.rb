# The job of Sidekiq's workers. As a program, it enqueues each line of numbers and then answers.
require "sidekiq"

class Report
  include Sidekiq::Worker

  def perform(number, ledger)
    File.write(ledger, "#{number}\n", mode: "a")
  end
end

if $PROGRAM_NAME == __FILE__
  $stdout.sync = true
  $stdin.each_line do |line|
    line.split.each { |number| Report.perform_async(number.to_i, ARGV[0]) }
    puts "enqueued"
  end
end
