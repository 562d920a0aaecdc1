package redisnode

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/base/redact"
	"github.com/podlease/podlease/pkg/redlock"
)

// notExecutedError marks an error after which the server has certainly not executed the
// request: the server never received it, or refused it as a whole.
type notExecutedError struct{ error }

func (e notExecutedError) Unwrap() []error { return []error{e.error, redlock.ErrNotSent} }

// deadlineError says what a request was waiting for when its deadline passed.
type deadlineError string

func (e deadlineError) Error() string { return string(e) }

func (e deadlineError) Unwrap() error { return context.DeadlineExceeded }

// shownError makes an error safe to show, although it may contain text from the server.
type shownError struct{ error }

func (e shownError) Error() string { return redact.Reply(e.error.Error()) }

func (e shownError) Unwrap() error { return e.error }

func (n *Node) nodeError(kind redlock.ErrorKind, hint string, err error) *redlock.NodeError {
	return &redlock.NodeError{
		Node: n.Name(), Kind: kind, Hint: hint, Err: shownError{err}, Option: n.adviceOnOptions(kind, err),
	}
}

// adviceOnOptions says which option of the Go API helps against an error, or returns an empty string.
func (n *Node) adviceOnOptions(kind redlock.ErrorKind, err error) string {
	_, ineligible := errors.AsType[ineligibleError](err)
	_, inHandshake := errors.AsType[*handshakeError](err)
	switch {
	case ineligible:
		return "to count such a server at the risk of two holders, set AllowUnfit in the redisnode.Config " +
			"of redislock.OpenNodes"
	case inHandshake && kind == redlock.KindTimeout:
		return fmt.Sprintf("if connecting takes more than %v, raise DialTimeout", n.cfg.DialTimeout)
	case n.skipsOnConnect && (kind == redlock.KindAuth || kind == redlock.KindPermission):
		return "the lock does not run OnConnect: " + onConnectHint
	}
	return ""
}

// unreachableError is the answer to a request for which there is no connection.
func (n *Node) unreachableError(err error) *redlock.NodeError {
	kind, hint := n.classify(err)
	return n.nodeError(kind, hint, notExecutedError{err})
}

// requestError is the answer to a request that was sent.
func (n *Node) requestError(err error) *redlock.NodeError {
	kind, hint := n.classify(err)
	if notExecuted(err) {
		err = notExecutedError{err}
	}
	return n.nodeError(kind, hint, err)
}

// notExecuted reports whether err proves that the script changed nothing. After every other
// error the outcome is unknown, even if the error comes from the script itself.
func notExecuted(err error) bool {
	if _, ok := errors.AsType[*scriptError](err); ok {
		return true
	}
	reply, ok := errors.AsType[replyError](err)
	if !ok {
		return false
	}
	word, _, _ := strings.Cut(reply.Error(), " ")
	return replyDiagnoses[word].kind != "" || word == "NOSCRIPT"
}

func isReply(err error) bool {
	_, ok := errors.AsType[redis.Error](err)
	return ok
}

// lacksScript reports whether the server does not know a script. Some servers put ERR before the code.
func lacksScript(err error) bool {
	reply, _ := errors.AsType[replyError](err)
	return strings.HasPrefix(strings.TrimPrefix(string(reply), "ERR "), "NOSCRIPT")
}

type diagnosis struct {
	kind redlock.ErrorKind
	hint string
}

// replyDiagnoses maps the codes (first words) of the error replies with which Redis refuses a
// command before running it. The last one is a code of the lock script.
var replyDiagnoses = map[string]diagnosis{
	"NOAUTH":      {redlock.KindAuth, "the server requires a password: give user and password"},
	"WRONGPASS":   {redlock.KindAuth, "the user or password is wrong, or the user is disabled: correct the credentials"},
	"DENIED":      {redlock.KindAuth, "the server is in protected mode: set a password on it, or protected-mode no"},
	"NOPERM":      {redlock.KindPermission, "give the user the commands, keys and channels that docs/redis.md lists"},
	"READONLY":    {redlock.KindReadOnly, "this is a replica: use independent masters"},
	"LOADING":     {redlock.KindLoading, "the server is loading its data: wait until it has finished"},
	"BUSY":        {redlock.KindLoading, "another client's script blocks the server: SCRIPT KILL ends it"},
	"MASTERDOWN":  {redlock.KindReadOnly, "this is a replica without its master: use independent masters"},
	"OOM":         {redlock.KindMemory, "the server has reached its maxmemory: raise it or remove data"},
	"MISCONF":     {redlock.KindMemory, "the server cannot write its data to disk: check its disk and its log"},
	"NOREPLICAS":  {redlock.KindReadOnly, "min-replicas-to-write stops writes: use independent masters"},
	"WRONGTYPE":   {redlock.KindWrongType, "another program uses this key: remove it, or use another key prefix"},
	"MOVED":       {redlock.KindUnfit, "this is a Redis Cluster: use independent servers"},
	"ASK":         {redlock.KindUnfit, "this is a Redis Cluster: use independent servers"},
	"CROSSSLOT":   {redlock.KindUnfit, "this is a Redis Cluster: use independent servers"},
	"CLUSTERDOWN": {redlock.KindUnfit, "this is a Redis Cluster: use independent servers"},
	"COUNTERFULL": {redlock.KindWrongType, "delete this key on every node, and reset the tokens in your storage"},
}

// classify returns the kind of an error, and what a person can do about it.
func (n *Node) classify(err error) (redlock.ErrorKind, string) {
	if _, ok := errors.AsType[*databaseError](err); ok {
		return redlock.KindUnfit, ""
	}
	if _, ok := errors.AsType[*credentialsError](err); ok && n.cfg.Client != nil {
		return redlock.KindAuth, "check the client's credentials provider"
	}
	if login, ok := errors.AsType[*loginError](err); ok {
		return login.classify()
	}
	if script, ok := errors.AsType[*scriptError](err); ok {
		return diagnoseReply(script.msg)
	}
	if reply, ok := errors.AsType[redis.Error](err); ok {
		return diagnoseReply(reply.Error())
	}
	if early, ok := errors.AsType[*handshakeError](err); ok {
		return early.classify(n.addr)
	}
	if kind, hint := classifyTLS(err); kind != "" {
		return kind, hint
	}
	return classifyNetwork(err)
}

// diagnoseReply classifies an error reply. Old servers put other words before the code of an
// error that occurs inside a script.
//
// Redis gives the errors of the switch no code of their own, only ERR, so their text is the
// only thing that tells them apart.
func diagnoseReply(msg string) (redlock.ErrorKind, string) {
	for word := range strings.FieldsSeq(msg) {
		if v, ok := replyDiagnoses[strings.TrimLeft(word, "-")]; ok {
			return v.kind, v.hint
		}
	}
	switch {
	case strings.Contains(msg, "invalid password"), strings.Contains(msg, "AUTH"):
		return redlock.KindAuth, replyDiagnoses["WRONGPASS"].hint
	case strings.Contains(msg, "max number of clients"):
		return redlock.KindConnection, "the server has as many clients as its maxclients allows"
	case strings.Contains(msg, "can't run this command"), strings.Contains(msg, "can't access"),
		strings.Contains(msg, "ACL failure in script"): // Redis after 7.0, and Valkey
		return redlock.KindPermission, replyDiagnoses["NOPERM"].hint
	case strings.Contains(msg, "unknown command"):
		return redlock.KindOther, "the server does not know EVALSHA or EVAL: use Redis or a compatible server"
	}
	return redlock.KindOther, ""
}

func classifyTLS(err error) (redlock.ErrorKind, string) {
	var (
		record    tls.RecordHeaderError
		authority x509.UnknownAuthorityError
		hostname  x509.HostnameError
		invalid   x509.CertificateInvalidError
		material  *tlsFilesError
	)
	switch {
	case errors.As(err, &record), errors.Is(err, errPlainText):
		return redlock.KindTLS, "this port does not speak TLS: use redis:// instead of rediss://, or the TLS port"
	case errors.As(err, &hostname):
		return redlock.KindTLS, "the certificate is for another name: use that name, or set the TLS server name"
	case errors.As(err, &authority):
		return redlock.KindTLS, "the certificate comes from an authority that is not trusted: give its CA file"
	case errors.As(err, &invalid):
		return redlock.KindTLS, "the server's certificate is expired or invalid: renew it, and check the clocks"
	case isAlert(err):
		return redlock.KindTLS, "the server refused the client's TLS handshake: " +
			"it may require a client certificate, or another CA"
	case errors.As(err, &material):
		return redlock.KindTLS, "check the certificate, key and CA files"
	}
	return "", ""
}

// isAlert reports whether the server has sent a TLS alert. crypto/tls exports no type for that.
func isAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

func classifyNetwork(err error) (redlock.ErrorKind, string) {
	var (
		dns     *net.DNSError
		secrets *credentialsError
	)
	switch {
	case errors.As(err, &secrets):
		return redlock.KindAuth, "check the user and password files"
	case errors.As(err, &dns):
		return redlock.KindConnection, "the host name cannot be resolved: check the address and the DNS"
	case errors.Is(err, syscall.ECONNREFUSED):
		return redlock.KindConnection, "nothing listens there: check the address, and whether the server runs"
	case errors.Is(err, errAbandoned):
		return redlock.KindConnection, ""
	case timedOut(err):
		return redlock.KindTimeout, "the server, or the network to it, hangs or is too slow: check both"
	case connectionClosed(err):
		return redlock.KindConnection, "the server closed the connection: it may have restarted"
	}
	if _, ok := errors.AsType[*net.OpError](err); ok {
		return redlock.KindConnection, ""
	}
	return redlock.KindOther, ""
}

func connectionClosed(err error) bool {
	for _, end := range []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, end) {
			return true
		}
	}
	return false
}

func timedOut(err error) bool {
	ne, ok := errors.AsType[net.Error](err)
	networkTimeout := ok && ne.Timeout()
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || networkTimeout
}

type credentialsError struct{ error }

func (e *credentialsError) Unwrap() error { return e.error }

type tlsFilesError struct{ error }

func (e *tlsFilesError) Unwrap() error { return e.error }

// handshakeError means that the connection broke before the server answered properly.
type handshakeError struct {
	firstBytes []byte // what the server sent before
	err        error
}

func (e *handshakeError) Error() string {
	if e.isReply() {
		return strings.TrimSpace(string(e.firstBytes[1:]))
	}
	return e.err.Error()
}

func (e *handshakeError) Unwrap() error { return e.err }

// isReply reports whether the server began with an error reply, and sent nothing worse after it.
func (e *handshakeError) isReply() bool {
	return len(e.firstBytes) > 1 && e.firstBytes[0] == '-' && !errors.Is(e.err, errProtocol)
}

// tlsAlert is the first byte of the record with which a TLS server rejects plain text.
const tlsAlert = 0x15

// replyTypes are the bytes with which the replies of Redis to the handshake begin.
const replyTypes = "%*+$-"

func (e *handshakeError) classify(addr Address) (redlock.ErrorKind, string) {
	if e.isReply() {
		return diagnoseReply(e.Error())
	}
	if kind, hint := classifyTLS(e.err); kind != "" {
		return kind, hint
	}
	switch silent := len(e.firstBytes) == 0 && connectionClosed(e.err); {
	case !addr.TLS && len(e.firstBytes) > 0 && e.firstBytes[0] == tlsAlert:
		return redlock.KindTLS, "this port speaks TLS: use rediss://"
	case !addr.TLS && silent:
		return redlock.KindTLS, "the server closed the connection without an answer, which a TLS port does: " +
			"use rediss://, or check what listens there"
	case silent:
		return redlock.KindTLS, "the server closed the connection after the TLS handshake: " +
			"it may require a client certificate, or another one"
	case len(e.firstBytes) > 0 && !strings.ContainsRune(replyTypes, rune(e.firstBytes[0])):
		return redlock.KindOther, "this is not a Redis server: check the host and the port"
	}
	return classifyNetwork(e.err)
}
