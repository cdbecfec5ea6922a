// Package pager tests which of the rules in docs/alerts.yml page. It records scrapes of real nodes, and replays them through promtool.
package pager
