# Does what "rails db:migrate" does, without the rest of Rails. The server and the user come from libpq's environment variables.
require "logger"
require "active_record"

ActiveRecord::Base.establish_connection(adapter: "postgresql", database: "app")
ActiveRecord::Migrator.migrations_paths = [File.join(__dir__, "migrate")]
ActiveRecord::Tasks::DatabaseTasks.migrate
