package chart_test

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/controller/redisusers"
	"github.com/podlease/podlease/internal/testkit/stored"

	. "github.com/onsi/gomega"
)

func TestAVolumeOfAnEarlierCommitOpens(t *testing.T) {
	for commit, c := range map[string]struct {
		server string
		// rdb says that the base file has that server's RDB format, which an older one cannot read.
		rdb bool
	}{"17816d3": {"7.4", true}, "ee6a250": {"8.8", false}} {
		t.Run("Redis "+c.server, func(t *testing.T) {
			g := NewWithT(t)
			version, err := run(t, "redis-server", "--version")
			g.Expect(err).NotTo(HaveOccurred())
			if c.rdb && !strings.HasPrefix(string(version), "Redis server v=8.") {
				t.Skip("this needs Redis 8, as in the chart's image: run make test-servers")
			}

			files, volume := map[string][]byte{}, stored.Folder(t, commit+"/volume")
			names, err := fs.Glob(volume, "*")
			g.Expect(names, err).NotTo(BeEmpty())
			for _, name := range names {
				files["/data/appendonlydir/"+name] = stored.Read(t, commit+"/volume/"+name)
			}
			files["/etc/redis-acl/users.acl"] = redisusers.Users{"admin": "on >" + secret + " ~* +@all"}.File()
			p := startRedis(t, files, "quorums.default.deploy.persistence.enabled=true")
			client := redis.NewClient(&redis.Options{
				Addr: "127.0.0.1:" + p.here.Replace("6379"), Username: "admin", Password: secret,
			})
			defer client.Close()
			for _, k := range stored.Keys(t, commit+"/volume.json") {
				g.Eventually(func() (string, error) { return client.Get(t.Context(), k.Key).Result() }, patience).
					Should(Equal(k.Value), k.Key)
			}
		})
	}
}
