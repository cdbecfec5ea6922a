"""A view and a trigger, both of which can run code with their owner's rights."""

from alembic import op

revision: str = "0002"
down_revision: str | None = "0001"


def upgrade() -> None:
    op.execute("CREATE VIEW unpaid AS SELECT email, total FROM invoices JOIN customers c ON c.id = customer_id WHERE status = 'open'")
    op.execute("CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.updated_at = now(); RETURN NEW; END $$")
    op.execute("CREATE TRIGGER touch BEFORE UPDATE ON invoices FOR EACH ROW EXECUTE FUNCTION touch()")
