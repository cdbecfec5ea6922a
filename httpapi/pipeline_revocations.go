package httpapi

import (
	"net/http"
)

// warnOfPause adds a warning to the response to a revocation if a paused job keeps some of its credentials from being destroyed.
func (p *pipeline) warnOfPause(c *call, resp *response) {
	if resp.Job == 0 && resp.Status != http.StatusAccepted {
		return
	}

	text := p.lessor.PauseWarning(c.ns.ID, resp.Job, c.leaseID)
	if text == "" {
		return
	}

	resp.Warnings = append(resp.Warnings, text)
	if !resp.hasBody() {
		c.advise(text)
	}
}

// warnOfTarget adds a warning to the response to a finished revocation if the target could not confirm all of it. That turns the 204 into a
// 200 with a body. For a minor warning the status stays and only the header has it, because some of Vault's clients rely on the 204.
func (p *pipeline) warnOfTarget(c *call, resp *response) {
	if resp.Job == 0 && c.leaseID == "" {
		return
	}

	id, w := p.lessor.RevocationWarning(c.ns.ID, resp.Job, c.leaseID)
	if id == "" {
		return
	}

	text := "lease " + id + " is revoked, but " + w.Text
	c.advise(text)
	resp.Warnings = append(resp.Warnings, text)
	if !w.Minor {
		resp.Status = 0
		resp.Enveloped = true
		resp.MountType = c.auditMount().Type
	}
}

// useVaultStatus changes a revocation's 202 to 204 if the node is configured so, Vault has the route, and sync was not sent.
func (p *pipeline) useVaultStatus(c *call, resp *response) {
	if !p.vaultStatusCodes || !c.route.Vault204 {
		return
	}
	if resp.Status == http.StatusAccepted && c.params["sync"] == nil && !c.syncFromQuery {
		resp.Status = http.StatusNoContent
	}
}
