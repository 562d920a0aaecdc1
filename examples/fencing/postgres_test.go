package recipes

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/child"

	_ "github.com/jackc/pgx/v5/stdlib" // for the SQL driver

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// postgresPrograms returns the folder with initdb and postgres. On Debian it is not in the PATH.
func postgresPrograms() (string, error) {
	if path, err := exec.LookPath("initdb"); err == nil {
		return filepath.Dir(path), nil
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is well formed
	if len(found) == 0 {
		return "", errors.New("there is no PostgreSQL server: install Debian's package postgresql, " +
			"or put initdb and postgres into the PATH")
	}
	return filepath.Dir(slices.Max(found)), nil
}

// postgresUser returns the user for PostgreSQL, which refuses to run as root. It returns nil if
// this process is not root.
func postgresUser() *syscall.Credential {
	if os.Geteuid() != 0 {
		return nil
	}
	u, err := user.Lookup("nobody")
	Expect(err).NotTo(HaveOccurred())
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	Expect(err).NotTo(HaveOccurred())
	gid, err := strconv.ParseUint(u.Gid, 10, 32)
	Expect(err).NotTo(HaveOccurred())
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}

// startPostgres starts a PostgreSQL server on loopback, and stops it after the suite. Some of its
// timeouts have no effect on a Unix socket.
func startPostgres(ctx context.Context) *sql.DB {
	GinkgoHelper()
	programs, err := postgresPrograms()
	Expect(err).NotTo(HaveOccurred())
	dir, err := os.MkdirTemp("", "fencing-")
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(os.RemoveAll, dir)
	credential := postgresUser()
	if credential != nil {
		Expect(os.Chown(dir, int(credential.Uid), int(credential.Gid))).To(Succeed())
	}
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(context.WithoutCancel(ctx), filepath.Join(programs, name), args...)
		cmd.Dir, cmd.Env = dir, []string{"LC_ALL=C"}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: credential}
		return cmd
	}
	data := filepath.Join(dir, "data")
	password := rand.Text()
	passwordFile := filepath.Join(dir, "password")
	Expect(os.WriteFile(passwordFile, []byte(password), 0o644)).To(Succeed()) // only its owner may enter dir
	out, err := command("initdb", "--pgdata="+data, "--auth=password", "--pwfile="+passwordFile, "--username=recipes",
		"--encoding=UTF8", "--no-sync").CombinedOutput()
	Expect(err).NotTo(HaveOccurred(), "initdb: %s", out)
	port, err := child.FreePort()
	Expect(err).NotTo(HaveOccurred())
	server, err := child.Start(command("postgres", "-D", data, "-k", dir, "-h", "127.0.0.1", "-p", strconv.Itoa(port),
		"-c", "fsync=off"))
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func() {
		_ = server.Signal(syscall.SIGQUIT) // stops the server and its children at once
		<-server.Done()
	})

	db, err := sql.Open("pgx", fmt.Sprintf("postgres://recipes:%s@127.0.0.1:%d/postgres", password, port))
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(db.Close)
	Eventually(func(g Gomega) {
		if server.Ended() != nil {
			StopTrying("postgres ended: " + server.Output()).Now()
		}
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		g.Expect(db.PingContext(ctx)).To(Succeed())
	}).Should(Succeed())
	return db
}
