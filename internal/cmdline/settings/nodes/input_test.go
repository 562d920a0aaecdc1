package nodes_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/cmdline/settings/nodes"
)

// messages returns the error or the warnings for the flags.
func messages(args ...string) string {
	r, f := &nodes.Settings{}, settings.NewFlags("test")
	r.AddFlags(f)
	if err := f.Parse(args, nil); err != nil {
		return "error: " + err.Error()
	}
	warnings, err := r.Complete(f)
	if err != nil {
		return "error: " + err.Error()
	}
	return "warning: " + strings.Join(warnings, "\n")
}

func saved(t *testing.T, content string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	write(t, file, content)
	return file
}

func TestListsAsPeopleTypeThem(t *testing.T) {
	for given, want := range map[string]string{
		"a:1,b:1,c:1,":                        "a:1|b:1|c:1",
		" a:1 , b:1\tc:1 ":                    "a:1|b:1|c:1",
		"a:1,\r\nb:1\r\n\r\nc:1,\r\n":         "a:1|b:1|c:1",
		"\ufeffa:1,b:1,\ufeffc:1":             "a:1|b:1|c:1",
		"\xff\xfea\x00:\x001\x00\r\x00\n\x00": "a:1",
		"\xff\xfea:1\r\nb:1\r":                "a:1|b:1",
		"\xfe\xffa:1":                         "a:1",
		"valkey://a:1 valkeys://valkey:1":     "redis://a:1|rediss://valkey:1",
		"unix:///my dir/a unix:///b c:1":      "unix:///my dir/a|unix:///b|c:1",
	} {
		var got []string
		for _, cfg := range parse(t, "--redis", given).Configs(settings.Lease{}) {
			got = append(got, cfg.Address)
		}
		if strings.Join(got, "|") != want {
			t.Errorf("%q: got %q, want %s", given, got, want)
		}
	}
}

func TestMessagesNameTheCauseAndNoPassword(t *testing.T) {
	file, large := saved(t, "hunter2"), saved(t, strings.Repeat("x", 5<<20))
	for args, want := range map[string]string{
		"--redis=a:1,password=hunter2,ssl=True":               "options of a connection string",
		"--redis=redis://a:1?password=hunter2":                "URL parameters",
		"--redis=redis://a:1?password=x@hunter2":              "URL parameters",
		"--redis=redis://u:x@hunter2,x@a:1":                   "--password-file",
		"--redis=a:1:hunter2":                                 `"a:1:…"`,
		"--redis=a:1 password=hunter2":                        "unexpected argument",
		"--redis=a:1 -password=hunter2":                       "unknown flag",
		"--redis=a:1 -ahunter2":                               `unknown flag "-a…"`,
		"--redis=a:1, redis://:hunter2@b:1":                   "put the list in quotes",
		"--redis=redis://hunter2@a:1":                         "the user for a:1 has no password",
		"--redis=a:1,,c:1":                                    "empty entry",
		"--redis='a:1":                                        `the character "'"`,
		"--redis=a:1 --allow-unfit-nodes false":               "write --allow-unfit-nodes=false",
		"--redis=a:1 --password-file=b:1=F":                   "a node of --redis",
		"--redis=a:1 --password-file=a:1=F,a=F":               "this node has two",
		"--redis=a:1 --password-file=" + large:                "larger than",
		"--redis=a:1,rediss://b:1 --tls-ca-file=a:1=F":        "rediss:// for a:1",
		"--redis=a:1 --password-file=first --password-file=F": "write --password-file a:1=VALUE",
	} {
		got := messages(strings.Fields(strings.ReplaceAll(args, "=F", "="+file))...)
		if !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %q, want %q and no password", args, got, want)
		}
	}
}

func TestEachNodeHasItsOwnCredentials(t *testing.T) {
	r := parse(t, "--redis=a:1,redis://b:1/2,c:1",
		"--username=all", "--username=A:1=ann", "--username-file=b:1="+saved(t, "bob"),
		"--password-file=a="+saved(t, "one")+", redis://b:1/2="+saved(t, "two"), "--password-file="+saved(t, "rest"))
	for i, want := range []string{"ann one", "bob two", "all rest"} {
		if got, err := r.Credentials.Read(r.Nodes[i]); err != nil || got.Username+" "+got.Password != want {
			t.Errorf("node %d: got %+v, %v, want %s", i, got, err, want)
		}
	}
}

func TestPasswordsAsPeopleSaveThem(t *testing.T) {
	for _, content := range []string{
		"a ä", "a ä\n", " a ä\r\n\r\n", "\ufeffa ä",
		"\xff\xfea\x00 \x00\xe4\x00\r\x00\n\x00", "\xfe\xff\x00a\x00 \x00\xe4",
	} {
		r := parse(t, "--redis=a:1", "--password-file="+saved(t, content))
		want := nodes.Login{Password: "a ä", Trimmed: content != "a ä"}
		if got, err := r.Credentials.Read(r.Nodes[0]); err != nil || got != want {
			t.Errorf("%q: got %+v, %v, want %+v", content, got, err, want)
		}
	}
	if got := messages("--redis=a:1", "--password-file="+saved(t, "\ufeff \r\n")); !strings.Contains(got, "only white") {
		t.Errorf("got %q, want a refusal: without a password, the client would work as the default user", got)
	}
}

func TestEachNodeTrustsOnlyItsOwnAuthority(t *testing.T) {
	certA, keyA := certificate(t, "redis")
	certB, _ := certificate(t, "redis")
	r := parse(t, "--redis=rediss://redis:1,rediss://redis:2",
		"--tls-ca-file=redis:1="+saved(t, certA), "--tls-ca-file=redis:2="+saved(t, certB))
	for i, trusted := range []bool{true, false} {
		cfg, err := r.TLS.Config(r.Nodes[i])
		if err != nil {
			t.Fatal(err)
		}
		if err := handshake(t, cfg, certA, keyA); (err == nil) != trusted {
			t.Errorf("node %d: got %v, want trusted = %v", i, err, trusted)
		}
	}
}

func TestCertificatesAsEditorsSaveThem(t *testing.T) {
	edited := func(pem string) string { return "\ufeff" + strings.ReplaceAll(pem, "\n", "\r\n  ") + "\r\n" }
	cert, key := certificate(t, "a")
	other, _ := certificate(t, "b")
	r := parse(t, "--redis=rediss://a:1", "--tls-ca-file="+saved(t, edited(other)+edited(cert)),
		"--tls-cert-file="+saved(t, edited(cert)), "--tls-key-file="+saved(t, edited(key)))
	cfg, err := r.TLS.Config(r.Nodes[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := handshake(t, cfg, cert, key); err != nil {
		t.Error(err)
	}
}

func TestAListOfNodesHasALimit(t *testing.T) {
	got := messages("--redis", strings.Repeat("a:1,", 1001))
	if !strings.Contains(got, "1001 nodes, and may have at most 1000") || len(got) > 500 {
		t.Errorf("got %.600s, want a short error with the limit", got)
	}
}
