# Code generated from test/apiserver/chart/chart_test.go. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: v1
kind: Namespace
metadata:
  name: podlease-system
