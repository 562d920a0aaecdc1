apiVersion: v2
name: pushgateway
version: 1.0.0
description: The only port is named metrics, no value changes the numeric targetPort, and an emptyDir has state
