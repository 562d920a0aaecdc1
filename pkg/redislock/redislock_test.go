package redislock_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

func TestOpenHasTheDefaultsOfTheSidecar(t *testing.T) {
	t.Setenv("POD_NAMESPACE", "shop")
	t.Setenv("POD_NAME", "orders-1")
	for _, test := range []struct{ given, stopBudget, quarantine time.Duration }{
		{0, 2500 * time.Millisecond, 31 * time.Second}, {redislock.Off, 0, 0},
	} {
		locker, err := redislock.Open([]string{"unix://" + t.TempDir() + "/redis"},
			redlock.Options{StopBudget: test.given, Quarantine: test.given})
		if err != nil {
			t.Fatal(err)
		}
		locker.Close()
		if o := locker.Options(); o.TTL != 10*time.Second || o.KeyPrefix != "podlease:" || o.Identity != "shop/orders-1" ||
			o.StopBudget != test.stopBudget || o.Quarantine != test.quarantine {
			t.Errorf("options %+v, want the defaults and %+v", o, test)
		}
	}
}

func TestOpenNamesWhatItRefuses(t *testing.T) {
	node := "unix://" + t.TempDir() + "/redis"
	for want, test := range map[string]struct {
		addresses []string
		opt       redlock.Options
	}{
		"list of nodes is empty":    {},
		"twice":                     {addresses: []string{node, node}},
		`"no-port"`:                 {addresses: []string{node, "no-port"}},
		"unless you set Quarantine": {[]string{node}, redlock.Options{TTL: time.Minute}},
		"StopBudget -1s":            {[]string{node}, redlock.Options{StopBudget: -time.Second}},
		"Quarantine 1s":             {[]string{node}, redlock.Options{Quarantine: time.Second}},
	} {
		if _, err := redislock.Open(test.addresses, test.opt); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestNewRefusesUnsafeZerosOnARealServer(t *testing.T) {
	address := "unix://" + t.TempDir() + "/redis"
	node, err := redisnode.New(redisnode.Config{Address: address})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	byName := redlock.Options{
		TTL: time.Minute, Quarantine: redlock.Off, StopBudget: redlock.Off, KeyPrefix: redlock.NoPrefix,
	}
	for name, unset := range map[string]func(*redlock.Options){
		"Quarantine": func(o *redlock.Options) { o.Quarantine = 0 },
		"StopBudget": func(o *redlock.Options) { o.StopBudget = 0 },
		"KeyPrefix":  func(o *redlock.Options) { o.KeyPrefix = "" },
	} {
		opt := byName
		unset(&opt)
		_, err := redlock.New([]redlock.Node{node}, opt)
		if text := fmt.Sprint(err); !strings.Contains(text, "lack "+name+",") || !strings.Contains(text, "redislock.Open") {
			t.Errorf("without %s: got %v, want an error that names it and redislock.Open", name, err)
		}
	}

	locker, err := redislock.Open([]string{address}, byName)
	if err != nil {
		t.Fatal(err)
	}
	locker.Close()
	if o := locker.Options(); o.Quarantine != 0 || o.StopBudget != 0 || o.KeyPrefix != "" {
		t.Errorf("the options are %+v, want all three off", o)
	}
}
