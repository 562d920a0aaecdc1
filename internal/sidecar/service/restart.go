package service

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/base/textfile"
	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/sidecar/config"
	"github.com/podlease/podlease/pkg/election"
)

// errRestart is the reason for the exit after the end of a term, with --restarts-app.
var errRestart error = &exit.Error{Code: exit.Lost, Text: "term ended, with --restarts-app"}

// ordersFile is the content of --orders-file. The sidecar writes it, and reads it after its own
// restart.
type ordersFile struct {
	Paused bool          `json:"paused"`
	Rest   time.Duration `json:"restNs"` // the whole wait after a step-down; 0 once that wait has begun
}

// newRestart returns nil without --restarts-app. If the sidecar cannot read or write the file, it
// loses only the orders, so it continues.
func newRestart(opt *config.Config, log logr.Logger) *election.Restart {
	switch {
	case !opt.RestartsApp:
		return nil
	case opt.OrdersFile == "":
		return &election.Restart{}
	}
	orders, err := readOrders(opt.OrdersFile)
	if err != nil {
		log.Error(err, "orders from before the restart not read: repeat a pause of the control API", "file", opt.OrdersFile)
	}
	return &election.Restart{Orders: orders, Keep: func(o election.Orders) {
		if err := writeOrders(opt.OrdersFile, o); err != nil {
			log.Error(err, "orders not stored: a restart ends a pause of the control API: use podlease pause",
				"file", opt.OrdersFile)
		}
	}}
}

func readOrders(path string) (election.Orders, error) {
	text, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return election.Orders{}, nil
	}
	if err != nil {
		return election.Orders{}, err
	}
	var o ordersFile
	if err := json.Unmarshal(text, &o); err != nil {
		return election.Orders{}, err
	}
	return election.Orders(o), nil
}

// writeOrders replaces the file in one step. Without orders, it leaves no file.
func writeOrders(path string, o election.Orders) error {
	if o == (election.Orders{}) {
		if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) // the file is gone after the rename
	if err := errors.Join(json.NewEncoder(file).Encode(ordersFile(o)), file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}
