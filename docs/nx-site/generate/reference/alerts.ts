// The alerting rules, from the file that Prometheus loads.

import { parse } from 'yaml';
import { blocks, fence, prose } from '../markdown.ts';
import { read, type Page } from '../project.ts';

interface Rule {
  alert: string;
  expr: string;
  for?: string;
  labels: { severity: string };
  annotations: { summary: string; description: string };
}

function section(rule: Rule): string {
  return blocks(
    `## ${rule.alert}`,
    prose(rule.annotations.summary.replace(/\{\{ \$labels\.(\w+) \}\}/g, '`$1`')),
    fence('promql wrap', rule.expr),
    `Fires ${rule.for ? `after ${rule.for}` : 'at once'} with severity **${rule.labels.severity}**. ${prose(rule.annotations.description)}`,
  );
}

export function alertRules(): Page {
  const groups: { rules: Rule[] }[] = parse(read('docs/alerts/numax.yml')).groups;
  const introduction = 'These rules are in [numax.yml](/docs/alerts/numax.yml). [Monitoring](/docs/guides/monitoring.md#alerts) shows how to adapt them.';
  return { source: 'docs/reference/alerts.md', markdown: blocks('# Alerting rules', introduction, ...groups.flatMap((group) => group.rules).map(section)) };
}
