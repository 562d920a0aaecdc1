replicaCount: 1
directives: "return 200 ok;"
checkConfig: false
podAnnotations: {}
