replicaCount: 1
directives: "return 200 ok;"
podAnnotations: {}
