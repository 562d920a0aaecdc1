package routing

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/forwarder/protocol"
)

// In a redirect, the new holder's forwarder sends its address to a former holder's forwarder, whose
// sidecar may be frozen or cut off from the nodes (rule 24). Like a greeting, its form must not
// change.
const (
	RedirectPrefix = "podlease/1 moved "
	RedirectSize   = 3 * GreetingSize
	// Noted is the former holder's answer to a valid redirect.
	Noted = "podlease/1 noted 00000000000000000000000000000000\n"
)

// sidecarSilence is how long the sidecar's last address has priority over a redirect.
const sidecarSilence = time.Second

// Redirect returns the redirect for the former holder that has published this secret.
func Redirect(secret string, ip netip.Addr, term string) string {
	body := fmt.Sprintf("%-*s\n", RedirectSize-GreetingSize-1, ip.String()+" "+term)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(body))
	return fmt.Sprintf("%s%x\n%s", RedirectPrefix, mac.Sum(nil)[:16], body)
}

// FollowRedirect reports whether the redirect is valid and the state machine knows its address now.
// A redirect never opens a way to the app.
func (m *StateMachine) FollowRedirect(now time.Duration, redirect string) bool {
	_, body, _ := strings.Cut(redirect, "\n")
	address, term, _ := strings.Cut(strings.TrimSpace(body), " ")
	ip, _ := netip.ParseAddr(address)
	secret := m.permit.Secret
	if secret == "" || !MayDial(m.podIP, ip) || !hmac.Equal([]byte(redirect), []byte(Redirect(secret, ip, term))) {
		return false
	}
	sidecarKnowsHolder := !m.fromRedirect && MayDial(m.podIP, m.holder.IP)
	sidecarSilent := now >= m.orderedAt+sidecarSilence
	if !sidecarKnowsHolder || sidecarSilent {
		m.holder = protocol.Holder{IP: ip, Term: term}
		m.fromRedirect = true
	}
	return m.holder.Term == term
}
