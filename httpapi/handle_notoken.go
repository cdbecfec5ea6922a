package httpapi

import (
	"strings"

	"github.com/leasehold/leasehold/backend"
)

// needsNoToken reports whether a request is served without a token: its route is open, or the token is optional and none was sent.
func (c *call) needsNoToken() bool {
	if c.route == nil || c.needsTokenToWrap() {
		return false
	}
	return c.route.access == open || (c.route.access == optionalToken && c.bearer() == "")
}

// needsTokenToWrap reports whether a call needs a token because its response is to be wrapped, and so stored. Routes that hand out a token
// are exempt, since their callers prove in another way who they are. Help is never wrapped.
func (c *call) needsTokenToWrap() bool {
	handsOutToken := c.route.class == backend.Login || c.route.givesRootToken
	return c.wrapTTL != 0 && !handsOutToken && !c.help
}

// handleWithoutToken serves paths of a mount that require no token and create none, such as the first step of a login with
// a browser.
func (h *engineHandlers) handleWithoutToken(c *call) (response, error) {
	// For requests with a token, the authenticator makes this check.
	if !c.nsKnown {
		return response{}, errNoNamespace
	}

	resp, err := h.engines.Handle(c.ctx, c.mountRequest())
	if err != nil {
		return response{}, err
	}

	// The engine has left something out of its response. The reason goes to the server's log, and not to the caller.
	if resp.Withheld != nil {
		h.log.Warn("a login was refused", "request_id", c.id, "path", c.loggedPath(), "namespace", c.ns.path,
			"client", c.addr, "reason", oneLine(resp.Withheld.Error(), maxReason))
	}
	return response{enveloped: true, data: orNull(resp.Data), warnings: resp.Warnings, mountType: c.mount.Type}, nil
}

// visibleWithoutLogin is the listing_visibility of mounts that the login page shows.
const visibleWithoutLogin = "unauth"

// listPublicMounts serves sys/internal/ui/mounts for a caller without a token. It fills list with the mounts whose listing_visibility is
// visibleWithoutLogin.
func (h *mountHandlers) listPublicMounts(c *call, list visibleMounts) (response, error) {
	// A namespace that does not exist looks like one that shows no mounts.
	if !c.nsKnown {
		return response{data: list, mountType: systemType}, nil
	}

	for _, m := range h.mountsOf(c) {
		if settingOf(m, keptVisibility) != visibleWithoutLogin {
			continue
		}

		e := (visibleMount{m.Type, m.Description, optionsOf(m)})
		if isAuth(m) {
			list.Auth[strings.TrimPrefix(m.Path, "auth/")] = e
		} else {
			list.Secret[m.Path] = e
		}
	}
	return response{data: list, mountType: systemType}, nil
}
