apiVersion: v2
name: etcd
version: 1.0.0
description: A gRPC server with Recreate and a ReadWriteMany claim
