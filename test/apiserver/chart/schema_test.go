package chart_test

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/podlease/podlease/internal/pod/podsettings"
)

// Each setting with a chart value has a line in values.yaml, from which the README is generated.
func TestValuesHaveTheDefaultsOfTheAnnotations(t *testing.T) {
	const path, section = chart + "/values.yaml", "\nsidecar:\n"
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var values struct{ Sidecar map[string]yaml.Node }
	if err := yaml.Unmarshal(raw, &values); err != nil {
		t.Fatal(err)
	}
	var missing []string
	for _, k := range podsettings.Keys() {
		if _, ok := values.Sidecar[k.Chart]; k.Chart != "" && !ok {
			missing = append(missing, "  # -- Default of the annotation "+k.Name+".\n  "+k.Chart+": \"\"\n")
		}
	}
	if *update {
		put(t, path, strings.Replace(string(raw), section, section+strings.Join(missing, ""), 1))
	} else if len(missing) > 0 {
		t.Errorf("%s lacks %q: run go test ./test/apiserver/chart -update", path, missing)
	}
}

// Each value has a description in values.yaml, and the schema repeats it for editors. The values
// for the sidecar are the defaults of the annotations, and have the same schema as those.
func TestSchemaMatchesTheValuesAndTheAnnotations(t *testing.T) {
	const path = chart + "/values.schema.json"
	have, want := parseSchema(t, path), parseSchema(t, path)
	raw, err := os.ReadFile(chart + "/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var values yaml.Node
	if err := yaml.Unmarshal(raw, &values); err != nil {
		t.Fatal(err)
	}
	maps.Copy(properties(properties(want)["sidecar"]), plain(t, podsettings.Schema())) // describe needs new values
	schema{t, want}.describe("", want, values.Content[0])
	maps.Copy(properties(properties(want)["sidecar"]), plain(t, podsettings.Schema()))
	if *update {
		text, err := json.MarshalIndent(want, "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		put(t, path, string(text)+"\n")
	} else if !reflect.DeepEqual(have, want) {
		t.Errorf("%s differs from values.yaml or internal/pod/podsettings: run go test ./test/apiserver/chart -update", path)
	}
}

// schema is the schema of the values.
type schema struct {
	*testing.T
	root map[string]any
}

// describe copies the descriptions of a part of values.yaml to its schema.
func (s schema) describe(path string, of any, values *yaml.Node) {
	for i := 0; i < len(values.Content); i += 2 {
		key, value := values.Content[i], values.Content[i+1]
		name := path + key.Value
		property, ok := properties(of)[key.Value].(map[string]any)
		if !ok {
			s.Errorf("the schema has no %s", name)
			continue
		}
		if ref, ok := property["$ref"].(string); ok {
			property = s.root["$defs"].(map[string]any)[strings.TrimPrefix(ref, "#/$defs/")].(map[string]any)
		}
		comment, described := strings.CutPrefix(key.HeadComment, "# -- ")
		switch {
		case described:
			comment, _, _ = strings.Cut(comment, "\n# @default")
			property["description"] = strings.ReplaceAll(comment, "\n# ", " ")
		case value.Kind == yaml.MappingNode && len(value.Content) > 0:
			s.describe(name+".", property, value)
		default:
			s.Errorf("values.yaml does not describe %s", name)
		}
	}
}

func properties(of any) map[string]any {
	all, _ := of.(map[string]any)["properties"].(map[string]any)
	return all
}

func parseSchema(t *testing.T, path string) map[string]any {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var out map[string]any
	if err := json.Unmarshal(raw, &out); err != nil {
		t.Fatal(err)
	}
	return out
}

func plain(t *testing.T, v map[string]any) map[string]any {
	t.Helper()
	raw, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	var out map[string]any
	if err := json.Unmarshal(raw, &out); err != nil {
		t.Fatal(err)
	}
	return out
}

// The error names the value, and what is allowed.
func TestChartExplainsWrongValues(t *testing.T) {
	for value, message := range map[string]string{
		"controller.healthPort=8080":            "give three different ports",
		"sidecar.securityContext.runAsUser=0":   "/sidecar/securityContext/runAsUser",
		"sidecar.securityContext.runAsUsr=5":    "'runAsUsr' not allowed",
		"sidcar.ttl=3s":                         "'sidcar' not allowed",
		"sidecar.tll=3s":                        "'tll' not allowed",
		"quorums.default.node=x":                "'node' not allowed",
		"quorums.default.deploy.replicas=many":  "/quorums/default/deploy/replicas",
		"image.name=x":                          "'name' not allowed",
		"sidecar.ttl=3":                         "/sidecar/ttl",
		"webhook.failurePolicy=Maybe":           "'Fail', 'Ignore'",
		"roleLabel=role":                        "/roleLabel",
		"roleLabel=app.kubernetes.io/component": "/roleLabel",
		"roleLabel=a.b/c'd":                     "/roleLabel",
		"quorums.eu.keyPrefix=x":                "quorums.eu: give nodes, or set deploy.enabled=true",
		"quorums.default.nodes={a:1},quorums.default.deploy.enabled=true": "not both",
		"quorums.default.secretName=x":                                    "made by the controller",
		"quorums.default.copySecret=false":                                "only it can write the Secrets",
		withoutTLS + ",quorums.default.deploy.tls.only=true":              "set deploy.tls.enabled=true too",
		"quorums.default.deploy.resources.limits.memory=64MB":             "/quorums/default/deploy/resources/limits/memory",
		"sidecar.quarantine=1m":                                           "deploy.minReadySeconds: 45 is less",
		"webhook.certificate.caBundle=PEM":                                "set webhook.certificate.secretName too",
		"networkPolicy.webhookFrom[0].podSelector.app=agent":              "'app' not allowed",
		"metrics.podMonitor.relabelings[0].target_label=team":             "'target_label' not allowed",
		"metrics.prometheusRule.alertLabels.my-team=a":                    "'my-team' does not match",
		"serviceAccount.create=false":                                     "serviceAccount.name: give the name",

		strings.Join(onlyTLS, ",") + ",quorums.default.deferTLS=true": "first set deferTLS=false",
	} {
		if _, err := render(t, "1.37.0", value); err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("--set %s: error %v, want one with %q", value, err, message)
		}
	}
}

func TestChartAcceptsAPositivePriority(t *testing.T) {
	schema := properties(properties(parseSchema(t, chart+"/values.schema.json"))["sidecar"])
	pattern, _ := schema["priority"].(map[string]any)["pattern"].(string)
	if !regexp.MustCompile(pattern).MatchString("100") {
		t.Errorf("the pattern %s refuses priority 100, which existing values may have", pattern)
	}
}

func TestChartRejectsOldKubernetes(t *testing.T) {
	_, err := render(t, "1.29.3")
	if err == nil || !strings.Contains(err.Error(), ">= 1.30.0-0") {
		t.Errorf("error %v, want one that names the oldest version", err)
	}
}
