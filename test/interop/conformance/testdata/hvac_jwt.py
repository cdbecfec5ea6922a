"""Configures the auth method jwt and logs in by it with hvac, unmodified, through one node after the other."""

import os

import hvac

PATH = "hvac-jwt"
nodes = os.environ["NODES"].split()
operator = hvac.Client(url=nodes[0], token=os.environ["VAULT_TOKEN"])

operator.sys.enable_auth_method("jwt", path=PATH)
try:
    method = operator.auth.jwt
    method.configure(oidc_discovery_url=os.environ["ISSUER"], bound_issuer=os.environ["ISSUER"], path=PATH)
    assert method.read_config(path=PATH)["data"]["bound_issuer"] == os.environ["ISSUER"]
    method.create_role(
        "ci", user_claim="repository", allowed_redirect_uris=[], bound_audiences=["https://github.com/acme"],
        bound_claims={"repository": "acme/app"}, token_policies=["deploy"], token_ttl=600, path=PATH)
    assert method.list_roles(path=PATH)["data"]["keys"] == ["ci"]
    done = 0
    for node in nodes:
        c = hvac.Client(url=node, token="")
        auth = c.auth.jwt.jwt_login("ci", os.environ["JWT"], path=PATH)["auth"]
        assert (auth["lease_duration"], auth["policies"], auth["metadata"]) == (600, ["default", "deploy"], {"role": "ci"}), auth
        assert c.is_authenticated()
        try:
            c.auth.jwt.jwt_login("other", os.environ["JWT"], path=PATH)
        except hvac.exceptions.InvalidRequest:
            done += 1
    print("ok", done)
finally:
    operator.sys.disable_auth_method(path=PATH)
