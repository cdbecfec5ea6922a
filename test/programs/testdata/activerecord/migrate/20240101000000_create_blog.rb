# Trusted extensions, and plain tables with serial IDs and a foreign key.
class CreateBlog < ActiveRecord::Migration[6.1]
  def change
    enable_extension "pgcrypto"
    enable_extension "pg_trgm"

    create_table :authors do |t|
      t.string :name, null: false
      t.uuid :token, null: false, default: -> { "gen_random_uuid()" }
      t.timestamps
    end

    create_table :posts do |t|
      t.references :author, null: false, foreign_key: true
      t.string :title, null: false
      t.jsonb :tags, null: false, default: []
      t.timestamps
    end

    add_index :posts, :title, using: :gin, opclass: :gin_trgm_ops
  end
end
