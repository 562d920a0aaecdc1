package redischeck

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/cli/diagnosis"
)

// oldestMajor is the oldest major version of Redis that the tests use.
const oldestMajor = 7

// readInfo returns the fields of INFO.
func (e *examination) readInfo(ctx context.Context) (*redis.InfoCmd, error) {
	client, err := connect(ctx, e.cfg)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	info := client.InfoMap(ctx)
	return info, info.Err()
}

func (e *examination) version(info *redis.InfoCmd) {
	kind := "Redis"
	version := info.Item("Server", "redis_version")
	if v := info.Item("Server", "valkey_version"); v != "" {
		kind = "Valkey"
		version = v
	}
	major, _, _ := strings.Cut(version, ".")
	if n, err := strconv.Atoi(major); err != nil || n < oldestMajor {
		e.health.add("version", diagnosis.Warning, kind+" "+version,
			fmt.Sprintf("use version %d or later: podlease is not tested with older ones", oldestMajor))
		return
	}
	e.health.add("version", diagnosis.Fit, kind+" "+version, "")
}

// persistence reports whether the node keeps its data. The node is eligible in either case, because
// the quarantine takes effect when a node loses its keys.
func (e *examination) persistence(info *redis.InfoCmd) {
	found := "no append-only file"
	if info.Item("Persistence", "aof_enabled") == "1" {
		found = "an append-only file"
	}
	e.health.add("persistence", diagnosis.Fit, found+"; the quarantine protects locks if a restart loses keys", "")
}
