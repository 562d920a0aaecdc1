package redisnode

import (
	"context"
	"sync"
	"time"

	"github.com/redis/go-redis/v9/auth"
)

// credentialStream keeps a node subscribed to a streaming provider of credentials, because a
// provider may renew its token only while it has a subscriber.
type credentialStream struct {
	mu          sync.Mutex
	unsubscribe auth.UnsubscribeFunc // nil without a subscription
	closed      bool
}

// current returns the credentials for a new connection. If they expire, the server ends the
// connection or refuses a request, and the next connection asks again. Each call begins a new
// subscription before it ends the last one, so the provider always has a subscriber.
func (s *credentialStream) current(provider auth.StreamingCredentialsProvider) (user, password string, err error) {
	ignore := auth.NewReAuthCredentialsListener(func(auth.Credentials) error { return nil }, func(error) {})
	credentials, unsubscribe, err := provider.Subscribe(ignore)
	if err != nil {
		return "", "", err
	}
	s.mu.Lock()
	surplus := unsubscribe
	if !s.closed {
		surplus = s.unsubscribe
		s.unsubscribe = unsubscribe
	}
	s.mu.Unlock()
	if surplus != nil {
		_ = surplus()
	}
	user, password = credentials.BasicAuth()
	return user, password, nil
}

// close ends the subscription. It waits for the provider for a limited time.
func (s *credentialStream) close(limit time.Duration) {
	s.mu.Lock()
	unsubscribe := s.unsubscribe
	s.unsubscribe = nil
	s.closed = true
	s.mu.Unlock()
	if unsubscribe == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	_, _ = within(ctx, func() (struct{}, error) { return struct{}{}, unsubscribe() }, func(struct{}) {})
}
