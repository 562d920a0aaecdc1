apiVersion: v2
name: postgres
version: 1.0.0
description: Recreate, a ReadWriteMany claim, and a command that first migrates the data
