"""Runs one query with a leased PostgreSQL user, without renewing it. docs/use/python.md says how to run it."""

import os

import hvac
import psycopg2

vault = hvac.Client(namespace=os.environ.get("VAULT_NAMESPACE"))
vault.auth.approle.login(os.environ["ROLE_ID"], os.environ["SECRET_ID"])
try:
    user = vault.read("postgresql/creds/readonly")["data"]
    connection = psycopg2.connect(os.environ["DATABASE_URL"], user=user["username"], password=user["password"])
    with connection.cursor() as cursor:
        cursor.execute("SELECT current_user")
        print("done by", cursor.fetchone()[0])
    connection.close()
finally:
    vault.auth.token.revoke_self()  # also drops the database user
