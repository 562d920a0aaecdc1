package nodes

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/podlease/podlease/internal/base/redact"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

// Node is one node of a list.
type Node struct {
	redisnode.Address
	// Name identifies the node in messages and metrics, and when lists of nodes are compared.
	// It is the address in a normal form, without scheme and user, and with the number of the
	// database unless that is 0.
	Name string
	// Text is the address as the user gave it, in a form that every version of podlease reads.
	Text string
}

// ParseList reads addresses that are separated by commas or white space. Each text may end with a
// comma. Any other empty entry is an error, because it usually is an unset variable. The error is
// a *redisnode.AddressError.
func ParseList(texts []string) ([]Node, error) {
	var entries []string
	for _, text := range texts {
		for part := range strings.SplitSeq(strings.TrimSuffix(withoutMarks(text), ","), ",") {
			entries = append(entries, splitAtSpaces(strings.TrimSpace(part))...)
		}
	}
	if len(entries) > redlock.MaxNodes {
		return nil, &redisnode.AddressError{Reason: redlock.CheckNodeCount(len(entries)).Error()}
	}

	var nodes []Node
	for i := range entries {
		node, err := parseNode(withWholePassword(entries[i:]))
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(nodes, func(other Node) bool { return other.Name == node.Name }) {
			return nil, &redisnode.AddressError{
				Address: redact.Address(node.Text), Reason: node.Name + " is listed twice, and has one vote",
			}
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// marks are what a file's encoding leaves in a flag, as in --redis "$(cat nodes)". The shell drops the
// zero bytes of UTF-16, so no decoder could read that text.
var marks = strings.NewReplacer("\ufeff", "", "\xff\xfe", "", "\xfe\xff", "", "\x00", "")

func withoutMarks(text string) string { return strings.TrimSpace(marks.Replace(text)) }

var (
	spacedWord = regexp.MustCompile(`\s*\S+`)
	// addressLike tells an address from a part of a path.
	addressLike = regexp.MustCompile(`://|:\d+$|[\r\n]`)
)

// splitAtSpaces keeps the spaces in the path of a socket.
func splitAtSpaces(text string) []string {
	if text == "" {
		return []string{""}
	}
	var entries []string
	for _, word := range spacedWord.FindAllString(text, -1) {
		last := len(entries) - 1
		if last >= 0 && strings.HasPrefix(entries[last], "unix://") && !addressLike.MatchString(word) {
			entries[last] += word
			continue
		}
		entries = append(entries, strings.TrimSpace(word))
	}
	return entries
}

// withWholePassword returns the first entry. If a separator has split a password before an @, it
// joins the parts again, so that the error hides all of them.
func withWholePassword(entries []string) string {
	if _, err := redisnode.ParseAddress(entries[0]); err == nil {
		return entries[0]
	}
	end := 1
	for i := 1; i < len(entries) && !strings.Contains(entries[i], "://"); i++ {
		if strings.Contains(entries[i], "@") {
			end = i + 1
		}
	}
	return strings.Join(entries[:end], " ") // with a space, it is no valid address either
}

var valkeyScheme = regexp.MustCompile(`(?i)^valkey(s?://)`)

func parseNode(text string) (Node, error) {
	if text == "" {
		return Node{}, &redisnode.AddressError{Reason: "the list has an empty entry"}
	}
	address, err := redisnode.ParseAddress(text)
	if err != nil {
		return Node{}, err
	}
	name := strings.ToLower(address.Endpoint)
	if address.Network == "unix" {
		name = "unix://" + address.Endpoint
	}
	if address.DB != 0 {
		name += "/" + strconv.Itoa(address.DB)
	}
	return Node{Address: address, Name: name, Text: valkeyScheme.ReplaceAllString(text, "redis$1")}, nil
}
