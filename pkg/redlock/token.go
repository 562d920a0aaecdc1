package redlock

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/lease/naming"
)

// tokenVersion is the version of the token format.
const tokenVersion = "1"

// secretBytes is the length of the random part of a token. With 128 random bits, no two attempts
// have the same token.
const secretBytes = 16

// TokenInfo describes the candidate that made a token.
type TokenInfo struct {
	Identity string
	TTL      time.Duration
	Nodes    int // number of nodes in the candidate's list
}

// suffix is the part of a token that does not change between attempts. A token is
// secret:version:ttl in ms:nodes:identity. The secret comes first, so that tokens
// differ in their first bytes.
func (i TokenInfo) suffix() string {
	if hash, _ := cutListHash(i.Identity); hash != "" {
		i.Identity = noListHash + ":" + i.Identity // only the long form keeps such an identity whole
	}
	return ":" + strings.Join([]string{
		tokenVersion, strconv.FormatInt(i.TTL.Milliseconds(), 10), strconv.Itoa(i.Nodes), i.Identity,
	}, ":")
}

// noListHash fills the place of the hash in the long form of a token.
const noListHash = "00000000"

// cutListHash splits the end of a token. Version 1 has two forms: the long one has eight hex digits
// and a colon before the identity.
func cutListHash(end string) (hash, identity string) {
	hash, identity, ok := strings.Cut(end, ":")
	isHash := len(hash) == len(noListHash) && strings.Trim(hash, "0123456789abcdef") == ""
	if !ok || !isHash {
		return "", end
	}
	return hash, identity
}

// ParseToken parses the value of a lock's key. It returns false if another program wrote the value,
// such as another Redlock client.
func ParseToken(value string) (TokenInfo, bool) {
	f := strings.SplitN(value, ":", 5)
	knownFormat := len(f) == 5 && len(f[0]) == 2*secretBytes && f[1] == tokenVersion
	if !knownFormat {
		return TokenInfo{}, false
	}
	ttl, err1 := strconv.ParseInt(f[2], 10, 64)
	n, err2 := strconv.Atoi(f[3])
	if err1 != nil || err2 != nil || ttl <= 0 || n <= 0 {
		return TokenInfo{}, false
	}
	_, identity := cutListHash(f[4])
	return TokenInfo{Identity: identity, TTL: time.Duration(ttl) * time.Millisecond, Nodes: n}, true
}

// ownerName names, for people, the owner of a key with this value.
func ownerName(value string) string {
	if info, ok := ParseToken(value); ok {
		return plaintext.Escape(cmp.Or(info.Identity, naming.NoIdentity))
	}
	return "another Redlock client"
}

// termOf returns a public name for the term with this token. The token itself is secret, because a
// client that knows it can release the lease.
func termOf(token string) string {
	sum := sha256.Sum256([]byte("term:" + token))
	return hex.EncodeToString(sum[:16])
}
