package recorder

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
)

// Conn is a connection to a candidate that separates requests from answers. So a test can freeze
// the candidate between the two.
type Conn struct {
	net.Conn
	in *bufio.Reader
}

// Answer is a candidate's answer to one request.
type Answer struct {
	Status int
	Header http.Header
	Body   []byte
	// Received is the time of CLOCK_BOOTTIME at which the header was read.
	Received time.Duration
}

// NewConn returns a Conn that uses an open connection.
func NewConn(c net.Conn) *Conn { return &Conn{Conn: c, in: bufio.NewReader(c)} }

// Send sends a request without a body, and does not wait for the answer.
func (c *Conn) Send(method, path string) error {
	_, err := io.WriteString(c, method+" "+path+" HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n")
	return err
}

// Receive reads the next answer.
func (c *Conn) Receive() (Answer, error) {
	response, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return Answer{}, fmt.Errorf("read the answer of %s: %w", c.RemoteAddr(), err)
	}
	received := boottime.Now()
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return Answer{Status: response.StatusCode, Header: response.Header, Body: body, Received: received}, err
}
