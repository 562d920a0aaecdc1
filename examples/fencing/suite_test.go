package recipes

import (
	"database/sql"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

func TestRecipes(t *testing.T) {
	RegisterFailHandler(Fail)
	RunSpecs(t, "Fencing recipes")
}

var (
	db   *sql.DB
	data *redistest.Server // for data, not a node of the lock
)

var _ = BeforeSuite(func(ctx SpecContext) {
	SetDefaultEventuallyTimeout(behaviour.Timeout)
	SetDefaultEventuallyPollingInterval(5 * time.Millisecond)
	if _, err := postgresPrograms(); err != nil {
		need.Skip(GinkgoTB(), err.Error())
	}
	db = startPostgres(ctx)
	for _, schema := range []string{RowSchema, FenceSchema, TermSchema} {
		_, err := db.ExecContext(ctx, schema)
		Expect(err).NotTo(HaveOccurred())
	}
	data = redistest.Start(GinkgoTB())
})

// startCandidate starts a sidecar process that is a candidate of the lock.
func startCandidate(program sidecartest.Program, name string, nodes []*redistest.Server) *sidecartest.Sidecar {
	GinkgoHelper()
	return program.Start(GinkgoTB(), sidecartest.Options{
		Name: name, Lock: "orders", Redis: redistest.URLs(nodes), Args: []string{"--ttl=5s", "--node-timeout=500ms"},
	})
}
