package nodes

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/podlease/podlease/internal/cmdline/settings"
)

// Credentials are the user and the password for the nodes. Read reads the files each time, so the
// next connection uses a changed Secret.
type Credentials struct {
	username, usernameFile, passwordFile perNode
	files                                *files
}

func (c *Credentials) flags() []*perNode {
	return []*perNode{&c.username, &c.usernameFile, &c.passwordFile}
}

func (c *Credentials) addFlags(f *settings.Flags) {
	c.username.addFlag(f, settings.Flag{Name: "username",
		Usage:   "the user for the Redis nodes; a user in a node's URL has priority",
		Allowed: settings.PrintableText(settings.MaxName) + ", and no --username-file"})
	c.usernameFile.addFlag(f, settings.Flag{Name: "username-file",
		Usage: "a file with the user; each new connection reads it", Allowed: fileAllowed})
	c.passwordFile.addFlag(f, settings.Flag{Name: "password-file",
		Usage: "a file with the password; each new connection reads it", Allowed: fileAllowed})
}

const fileAllowed = "a file that can be read and is not empty"

func (c *Credentials) check(f *settings.Flags, node Node) error {
	bothShared := c.username.shared != "" && c.usernameFile.shared != ""
	bothOwn := c.username.own[node.Name] != "" && c.usernameFile.own[node.Name] != ""
	name := c.username.of(node)
	invalidName := name != "" && !settings.IsPrintable(name, settings.MaxName)
	if bothShared || bothOwn || invalidName {
		return f.Reject("username", name, f.Allowed("username"))
	}
	for _, file := range []*perNode{&c.usernameFile, &c.passwordFile} {
		if file.isEmpty() {
			return f.Reject(file.flag, "", fileAllowed)
		}
		if _, err := c.readSecret(file.of(node)); err != nil {
			return file.reject(f, node, err)
		}
	}
	return nil
}

// warnings warns about nodes that have a user but no password. It does not name the user, which may
// really be a password: redis-cli takes one at that place of a URL.
func (c *Credentials) warnings(nodes []Node) []string {
	var names []string
	for _, node := range nodes {
		if cmp.Or(node.User, c.username.of(node), c.usernameFile.of(node)) != "" && c.passwordFile.of(node) == "" {
			names = append(names, node.Name)
		}
	}
	if names == nil {
		return nil
	}
	return []string{"the user for " + strings.Join(names, ", ") + " has no password, so podlease does not log in: " +
		"give --password-file, or remove the user"}
}

// Read returns the current user and password for a node. Both may be empty.
func (c *Credentials) Read(node Node) (username, password string, err error) {
	username, err = c.readSecret(c.usernameFile.of(node))
	if err != nil {
		return "", "", fmt.Errorf("read the user for Redis node %s: %w", node.Name, err)
	}
	password, err = c.readSecret(c.passwordFile.of(node))
	if err != nil {
		return "", "", fmt.Errorf("read the password for Redis node %s: %w", node.Name, err)
	}
	return cmp.Or(node.User, c.username.own[node.Name], username, c.username.shared), password, nil
}

var errEmpty = errors.New("the file is empty")

// readSecret reads a file, if there is one, without the newline that editors add at its end. All
// other bytes may belong to a password, so the node removes them only after a refused login.
func (c *Credentials) readSecret(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	text, err := c.files.read(file)
	if err != nil {
		return "", err
	}
	text = strings.TrimSuffix(strings.TrimSuffix(text, "\n"), "\r")
	if text == "" {
		return "", fmt.Errorf("%s: %w", file, errEmpty)
	}
	return text, nil
}
