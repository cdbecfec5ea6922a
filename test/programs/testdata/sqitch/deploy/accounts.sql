-- Like sqitch's own registry, these tables are in a schema that the migration creates. Nothing goes into public.
BEGIN;

CREATE SCHEMA ledger;
CREATE TABLE ledger.accounts (id serial PRIMARY KEY, name text NOT NULL UNIQUE);
CREATE TABLE ledger.entries (id bigserial PRIMARY KEY, account_id integer NOT NULL REFERENCES ledger.accounts, amount numeric NOT NULL);
INSERT INTO ledger.accounts (name) VALUES ('cash');

COMMIT;
