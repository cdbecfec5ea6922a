// Renewals that shorten nothing. Without an increment, the server would reset a lease or a token to the TTL with which it began, although
// it may have been given more since.

import { lookUpToken } from "./access.js";
import { call } from "./api.js";
import { parseTime } from "./format.js";
import { login } from "./session.js";

// lastGranted returns the seconds that a lease was given when it was last issued or renewed. It has no more than that left.
export function lastGranted(lease) {
  const from = parseTime(lease.last_renewal) ?? parseTime(lease.issue_time);
  return Math.ceil((parseTime(lease.expire_time) - from) / 1000);
}

// renewToken renews the session's token, unless it has more time left than that would give it. It returns the expiry that the token had
// before, null for none.
export async function renewToken() {
  const { namespace } = login();
  const token = await lookUpToken();

  // A periodic token gets its period, whatever it asks for.
  const increment = token.period || token.creation_ttl;
  if (token.renewable && token.expire_time && increment > token.ttl) {
    await call("POST", "auth/token/renew-self", { body: { increment }, namespace, accept: [400, 403] });
  }
  return parseTime(token.expire_time);
}
