BEGIN;

CREATE VIEW ledger.balances AS SELECT account_id, sum(amount) AS balance FROM ledger.entries GROUP BY account_id;

CREATE FUNCTION ledger.book(account integer, amount numeric) RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = ''
    AS 'INSERT INTO ledger.entries (account_id, amount) VALUES (account, amount)';

COMMIT;
