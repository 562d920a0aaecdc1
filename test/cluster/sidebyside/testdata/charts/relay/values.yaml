version: 1
image: localhost/debian-apps:1
