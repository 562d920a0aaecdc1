apiVersion: v2
name: singleton
description: Someone else's chart of a worker. It has no labels of Helm, and names no namespace.
version: 1.0.0
