apiVersion: v2
name: operator
description: Has the shape of a public operator's chart. It knows nothing of podlease, and has no value for a command.
version: 1.0.0
