// Package processes finds the processes of a command on Linux, and signals them, also after they
// have changed their user.
package processes
