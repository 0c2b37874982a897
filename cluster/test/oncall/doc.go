// Package oncall tests what a person on call gets in an incident: the notifications of a real
// Alertmanager, and the results of the Grafana dashboard's queries in a real Prometheus. The nodes
// are real processes. Their beacon node and validator clients are simulated.
package oncall
