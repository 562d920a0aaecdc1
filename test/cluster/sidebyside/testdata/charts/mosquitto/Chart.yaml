apiVersion: v2
name: mosquitto
version: 1.0.0
description: A headless Service, a port without a name, and the default strategy
