package injection_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

const viaLoopback = "PODLEASE_VIA_LOOPBACK"

func TestOnlyApacheGetsItsClientsAtLoopback(t *testing.T) {
	for line, apache := range map[string]bool{
		"apache2-foreground":                                           true,
		"httpd-foreground":                                             true,
		"/usr/sbin/apache2ctl -D FOREGROUND":                           true,
		"apachectl -DFOREGROUND":                                       true,
		"/usr/local/apache2/bin/httpd -DFOREGROUND":                    true,
		"/usr/bin/run-httpd":                                           true,
		"/opt/bitnami/scripts/apache/run.sh":                           true,
		"migrate&&exec 'apache2' -DFOREGROUND; true":                   true,
		"httpd; tail -f /dev/null":                                     true,
		"gosu www-data /usr/sbin/apache2 -D FOREGROUND":                true,
		"service apache2 start && sleep infinity":                      true,
		"until nc -z httpd 80; do sleep 1; done; exec rabbitmq-server": false,
		"oauth2-proxy --upstream=http://httpd":                         false,
		"/app --log-dir /var/log/apache2":                              false,
		"/app --name httpd":                                            false,
		"rabbitmq-server":                                              false,
		"/opt/apache/activemq/bin/activemq console":                    false,
		"gosu apache php-fpm -c /etc/apache2/php":                      false,
		"lighttpd -D":                                                  false,
		"httpd-exporter":                                               false,
	} {
		want := ""
		if apache {
			want = "http"
		}
		for _, inArgs := range []bool{false, true} {
			p := server("on-loss", "exec")
			app := &p.Spec.Containers[0]
			app.Command = []string{"sh", "-c", line}
			if inArgs {
				app.Command, app.Args = []string{"/entrypoint.sh"}, []string{line}
			}
			if got := env(forwarder(t, inject(t, p).Pod), viaLoopback); got != want {
				t.Errorf("%q %q: %s is %q, want %q", app.Command, app.Args, viaLoopback, got, want)
			}
		}
	}
}

func TestLoopbackIsOnlyForApachesOwnPortsOutsideAMesh(t *testing.T) {
	p := server("on-loss", "exec", "forward", "http,mqtt,amqp", "app-container", "app")
	p.Spec.Containers[0].Command = []string{"apache2-foreground"}
	p.Spec.Containers = append(p.Spec.Containers,
		corev1.Container{Name: "broker", Ports: []corev1.ContainerPort{{Name: "amqp", ContainerPort: 5672}}})
	p = inject(t, p).Pod
	if got := env(forwarder(t, p), viaLoopback); got != "http,mqtt" {
		t.Errorf("%s is %q, want the ports of Apache's container", viaLoopback, got)
	}

	p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "istio-proxy"})
	if got := env(forwarder(t, inject(t, p).Pod), viaLoopback); got != "" {
		t.Errorf("%s is %q after a mesh has added its proxy, want no port", viaLoopback, got)
	}
}
