apiVersion: v2
name: prometheus
version: 1.0.0
description: Nested values, a port without a name, Recreate and a ReadWriteOnce claim
