apiVersion: v2
name: postgres
version: 1.0.0
description: Recreate, a ReadWriteMany claim, and an init container that migrates the data
