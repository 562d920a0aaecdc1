apiVersion: v2
name: shop
description: A worker with a ConfigMap, for the scripted kubelet
version: 0.1.0
