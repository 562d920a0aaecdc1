# Code generated from charts/podlease/templates/priorityclass.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: podlease
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
description: For podlease's controller and Redis Pods, on which workloads of every priority depend.
value: 1000000000 # the highest outside the system's own classes
preemptionPolicy: Never
