package client

import (
	"context"
	"errors"
	"fmt"
)

// tokenUsedUp reports whether the credential is ending because the current token cannot live longer, so that another credential
// of that token would end at the same time.
func (k *Keeper) tokenUsedUp() bool {
	h := k.credential
	return h.token == k.token && h.ending() && h.renewer.byToken && !h.renewer.unanswered
}

// loginAgain gets a new token if there is a Login.
func (k *Keeper) loginAgain(ctx context.Context) error {
	if k.config.Login != nil {
		return k.login(ctx)
	}
	err := errors.New("it was refused")
	if k.token.ended() {
		err = k.token.renewer.err
		if k.token.renewer.unanswered && k.token.renewer.left() > 0 {
			return err
		}
	} else if k.token.notReplaced || k.tokenUsedUp() {
		err = ErrEnding
	}
	return final{fmt.Errorf("the token can no longer be renewed, and there is no KeeperConfig.Login to get another: %w", err)}
}

// login gets a token. The previous one is revoked together with the credential that was issued to it.
func (k *Keeper) login(ctx context.Context) error {
	var secret *Secret
	var err error
	c := k.c.WithToken("")
	c.spareAfter = k.spareAfter()
	k.callbacks.call(func() { secret, err = k.config.Login(ctx, c) })
	if err == nil && (secret == nil || secret.Auth == nil || secret.Auth.ClientToken == "") {
		err = errors.New("the response contains no token")
	}
	if err != nil {
		return fmt.Errorf("get a token: %w", err)
	}
	token := &held{secret: secret, c: k.c.WithToken(secret.Auth.ClientToken)}
	token.own = secret.Auth.Accessor != "" || secret.Auth.LeaseDuration > 0
	if err := k.keepToken(ctx, token); err != nil {
		return err
	}
	if k.credential == nil || k.credential.token != k.token {
		k.retire(k.token, 0)
	}
	k.token = token
	k.mu.Lock()
	defer k.mu.Unlock()
	k.c = token.c
	return nil
}

// failoverRetries take 4 to 8 s, which outlasts the loss of a node.
const failoverRetries = 5

// keepToken starts to renew a token. The TTL of a token that is managed elsewhere must be looked up.
func (k *Keeper) keepToken(ctx context.Context, token *held) error {
	secret := token.secret
	token.limitedUses = secret.Auth.NumUses > 0
	if !token.own {
		patient := *token.c
		if k.credential != nil { // a failure would cost it
			patient.retries = max(patient.retries, failoverRetries)
		}
		found, err := patient.lookUpSoon(ctx)
		if CodeOf(err) == Denied {
			k.report(fmt.Errorf("the token is not renewed, because it is not allowed to look itself up: %w", err))
			return nil
		}
		if err != nil {
			return fmt.Errorf("look up the token: %w", err)
		}
		token.limitedUses = found.Data.NumUses > 0
		secret = lookedUp(secret.Auth.ClientToken, &found.Data)
	}
	var err error
	token.renewer, err = token.c.newRenewer(secret, RenewerConfig{OnError: k.config.OnError}, &k.callbacks)
	if err != nil {
		return err
	}
	token.renewer.start(k.life)
	return nil
}

// onlyToken is the Secret of a token about which nothing else is known.
func onlyToken(token string) *Secret { return &Secret{Auth: &Auth{ClientToken: token}} }

// endWithToken lets the credential expire with its token, which is neither renewed nor replaced any longer.
func (k *Keeper) endWithToken() {
	k.token.notReplaced = true
	k.report(fmt.Errorf("the token can no longer be renewed, and the credential ends with it: %w", k.token.renewer.err))
	if k.credential.ended() {
		return
	}
	r := k.credential.renewer
	r.Stop()
	r.limit = k.token.renewer.ends()
	k.extend(k.credential)
	k.watch(k.credential)
}
