// Package httpapi serves one candidate's HTTP endpoints. Every client that can reach the Pod may
// use the read-only endpoints and the metrics. The control endpoints are on loopback: they take
// orders (control.go), and grant permits to podlease exec (execroutes.go).
//
// The package caches nothing. It computes each reply from the clock and the deadline after it has
// read the request. So a process that was frozen, suspended or cut off reports that it is not
// active, even before it reaches a node again. A reply is true at its asOf, and the candidate stays
// active for validForMs after that.
package httpapi
