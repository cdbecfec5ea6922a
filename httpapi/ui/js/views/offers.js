// The revocations that together end what a search has found. Each acts in one namespace. Where the search names a holder, each is also for
// one login, so that it spares namesakes.

import * as namespaces from "../namespaces.js";
import * as who from "../who.js";
import * as criteria from "./criteria.js";

const hasEnded = (lease) => ["revoking", "irrevocable"].includes(lease.status);

// offersFor returns the revocations for the matches of the search at a place. Those for shown are listed even if the matches stop before
// them. Each has:
//
//   key, namespace, criteria   what to send, and where
//   login, home                the login that it is for, with its namespace before it, and that namespace; "" and null if it is for anybody
//   isAll                      it ends that login, with all that it holds in the namespaces below
//   isGuest                    that login is in another namespace, and stays
//   living, ended, orphans     the numbers of its matches. Those of the holder's orphans are among the living
//   hasToken                   a valid token is among them
export function offersFor(matches, shown, place) {
  const byKey = new Map();
  const offerOf = (lease) => {
    const offer = revocationOf(lease, place);
    const key = `${offer.namespace} ${offer.login}`;
    if (!byKey.has(key)) byKey.set(key, { ...offer, key, living: 0, ended: 0, orphans: 0, hasToken: false });
    return byKey.get(key);
  };

  shown.forEach(offerOf);
  for (const lease of matches) {
    const offer = offerOf(lease);
    if (hasEnded(lease)) {
      offer.ended++;
      continue;
    }

    offer.living++;
    if (offer.login && lease.requester.creator) offer.orphans++;
    offer.hasToken ||= lease.mount?.startsWith("auth/");
  }
  return [...byKey.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
}

function revocationOf(lease, place) {
  const parameters = criteria.parameters(place);
  const holder = who.holderOf(lease.requester);
  const home = who.home(holder);
  if (home === null || !names(parameters, holder)) return { namespace: lease.namespace, criteria: parameters, login: "", home: null };

  // The end of a login is that of its leases everywhere below. With further filters, or from below, they are revoked where they are.
  const isAll = criteria.isOfHolders(place) && namespaces.within(home, place.namespace);
  const namespace = isAll ? home : lease.namespace;
  const isGuest = namespace !== home;

  // Without its namespace, a login is understood at every feature level.
  const path = who.parseLogin(parameters.auth).path || who.login(holder.auth);
  const login = who.loginAt(home, path);
  return { namespace, criteria: { ...parameters, auth: isGuest ? login : path }, login, home, isAll, isGuest };
}

// names reports whether a search has found a lease by its holder. It may also have found it by the name of its token, or by other criteria.
function names({ display_name, auth }, holder) {
  const isCalledSo = !display_name || display_name.toLowerCase() === holder.display_name?.toLowerCase();
  const logsInSo = !auth || `${who.loginOf(holder)}/`.toLowerCase().startsWith(`${who.parseLogin(auth).path}/`.toLowerCase());
  return Boolean(display_name || auth) && isCalledSo && logsInSo;
}
