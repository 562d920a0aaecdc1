package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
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
		if _, _, err := c.readSecret(file.of(node)); err != nil {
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

// Login is a user and a password. Both may be empty.
type Login struct {
	Username, Password string
	// Trimmed says that a file has white space around one of them, or a byte order mark.
	Trimmed bool
}

// Read returns the current login for a node.
func (c *Credentials) Read(node Node) (Login, error) {
	username, trimmedUser, err := c.readSecret(c.usernameFile.of(node))
	if err != nil {
		return Login{}, fmt.Errorf("read the user for Redis node %s: %w", node.Name, err)
	}
	password, trimmedPassword, err := c.readSecret(c.passwordFile.of(node))
	if err != nil {
		return Login{}, fmt.Errorf("read the password for Redis node %s: %w", node.Name, err)
	}
	return Login{
		Username: cmp.Or(node.User, c.username.own[node.Name], username, c.username.shared),
		Password: password,
		Trimmed:  trimmedUser || trimmedPassword,
	}, nil
}

const trimmedHint = "podlease has trimmed white space or a byte order mark from the files: " +
	"if that is part of the credentials, change them on the server"

// configure lets a node log in with these credentials.
func (c *Credentials) configure(cfg *redisnode.Config, node Node) {
	var trimmed atomic.Bool
	cfg.Credentials = func(context.Context) (user, password string, err error) {
		login, err := c.Read(node)
		trimmed.Store(login.Trimmed)
		return login.Username, login.Password, err
	}
	cfg.LoginHint = func() string {
		if trimmed.Load() {
			return trimmedHint
		}
		return ""
	}
}

var errEmpty = errors.New("the file is empty, or has only white space")

// readSecret reads a file, if there is one. It refuses an empty text, because a client would then
// work as the default user.
func (c *Credentials) readSecret(file string) (text string, trimmed bool, err error) {
	if file == "" {
		return "", false, nil
	}
	text, trimmed, err = c.files.read(file)
	if err == nil && text == "" {
		err = fmt.Errorf("%s: %w", file, errEmpty)
	}
	return text, trimmed, err
}
