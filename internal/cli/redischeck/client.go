package redischeck

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

// clientTimeout bounds one command of a client that connect returns.
const clientTimeout = 2 * time.Second

// connect returns a client for commands that candidates do not use, such as SCAN and INFO.
func connect(ctx context.Context, cfg redisnode.Config) (*redis.Client, error) {
	options, err := clientOptions(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return redis.NewClient(&options), nil
}

func clientOptions(ctx context.Context, cfg redisnode.Config) (redis.Options, error) {
	address, err := redisnode.ParseAddress(cfg.Address)
	if err != nil {
		return redis.Options{}, err
	}

	logging.Disable() // the client also returns its errors
	options := redis.Options{
		Network: address.Network, Addr: address.Endpoint, DB: address.DB, MaxRetries: -1, DisableIdentity: true,
		DialTimeout: clientTimeout, DialerRetries: 1, ReadTimeout: clientTimeout, WriteTimeout: clientTimeout,
		ContextTimeoutEnabled:    true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}

	if options.Username, options.Password, err = cfg.Credentials(ctx); err != nil {
		return redis.Options{}, err
	}
	if address.TLS {
		if options.TLSConfig, err = cfg.TLS(); err != nil {
			return redis.Options{}, err
		}
	}
	return options, nil
}
