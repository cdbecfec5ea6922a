package mountapi

import (
	"strings"

	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/route"
)

// handleWithoutToken serves paths of a mount that require no token and create none, such as the first step of a login with
// a browser.
func (h *engineHandlers) handleWithoutToken(c route.Call) (route.Response, error) {
	// For requests with a token, the authenticator makes this check.
	if !c.NamespaceExists() {
		return route.Response{}, route.ErrNoNamespace
	}

	req := h.pipeline.MountRequest(c)
	resp, err := h.engines.Handle(c.Context(), req)
	if err != nil {
		return route.Response{}, err
	}

	// The engine has left something out of its response. The reason goes to the server's log, and not to the caller.
	if resp.Withheld != nil {
		h.log.Warn("a login was refused", "request_id", c.ID(), "path", c.Path(), "namespace", c.Namespace().Path,
			"client", c.Addr(), "reason", hints.OneLine(resp.Withheld.Error(), hints.MaxReason))
	}
	return route.Response{Enveloped: true, Data: dataOf(resp), Warnings: resp.Warnings, MountType: req.Mount.Type}, nil
}

// visibleWithoutLogin is the listing_visibility of mounts that the login page shows.
const visibleWithoutLogin = "unauth"

// listPublicMounts serves sys/internal/ui/mounts for a caller without a token. It fills list with the mounts whose listing_visibility is
// visibleWithoutLogin.
func (h *mountHandlers) listPublicMounts(c route.Call, list visibleMounts) (route.Response, error) {
	// A namespace that does not exist looks like one that shows no mounts.
	if !c.NamespaceExists() {
		return route.Response{Data: list, MountType: route.SystemType}, nil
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
	return route.Response{Data: list, MountType: route.SystemType}, nil
}
