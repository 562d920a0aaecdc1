apiVersion: v2
name: podlease
description: One active Pod per workload, elected over independent Redis nodes, added with one annotation.
type: application
version: 0.6.0
appVersion: "dev"
kubeVersion: ">= 1.30.0-0"
home: https://github.com/podlease/podlease
sources:
- https://github.com/podlease/podlease
keywords: [leader-election, sidecar, redlock, redis, singleton]
annotations:
  artifacthub.io/license: Apache-2.0
