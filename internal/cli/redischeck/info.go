package redischeck

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// oldestMajor is the oldest major version of Redis that the tests use.
const oldestMajor = 7

// readInfo returns the fields of INFO.
func (e *examination) readInfo(ctx context.Context) (map[string]string, error) {
	client, err := connect(ctx, e.cfg)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	text, err := client.Info(ctx).Result()
	if err != nil {
		return nil, err
	}
	return parseInfo(text), nil
}

func parseInfo(text string) map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, found := strings.Cut(strings.TrimSpace(line), ":"); found {
			fields[name] = value
		}
	}
	return fields
}

func (e *examination) version(fields map[string]string) {
	kind := "Redis"
	version := fields["redis_version"]
	if v := fields["valkey_version"]; v != "" {
		kind = "Valkey"
		version = v
	}
	major, _, _ := strings.Cut(version, ".")
	if n, err := strconv.Atoi(major); err != nil || n < oldestMajor {
		e.health.add("version", Warning, kind+" "+version,
			fmt.Sprintf("use version %d or later: podlease is not tested with older ones", oldestMajor))
		return
	}
	e.health.add("version", Fit, kind+" "+version, "")
}

// persistence reports whether the node keeps its data. The node is eligible in either case, because
// the quarantine takes effect when a node loses its keys.
func (e *examination) persistence(fields map[string]string) {
	found := "no append-only file"
	if fields["aof_enabled"] == "1" {
		found = "an append-only file"
	}
	e.health.add("persistence", Fit, found+"; the quarantine protects locks if a restart loses keys", "")
}
