apiVersion: v2
name: nginx
version: 1.0.0
description: An upgrade changes the ConfigMap in place, and replaces the Pods through its checksum
