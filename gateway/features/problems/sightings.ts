import { hash } from 'node:crypto';
import { oneLine } from '../../../core/base/command/output.ts';
import { withoutUrls } from '../../../core/base/errors/index.ts';
import type { AutomationFault } from '../../../core/protocol/automations/automation-facts.ts';
import { metricLabel } from '../../../core/protocol/index.ts';
import type { Subject } from '../../../core/protocol/status/finding.ts';
import type { Problem } from '../../../core/protocol/verdict.ts';
import { factText, type Lookup } from '../../../core/protocol/wording/automation-text.ts';
import { faultHeadline, problemText } from '../../../core/protocol/wording/problem-text.ts';
import type { Sighting } from './tracker.ts';

const LENGTH_MAX = 400;

export interface Names {
  nodeOf(part: string): string;
  labelOf(device: string): string;
}

type Worded = { subject: Subject; headline: string; text: string };

/** Gives each problem its id, and words it for the owner. The id omits its reporter, which changes in a failover. */
export function sightingsOf(
  problems: readonly Problem[],
  names: Names,
  coverOf: (problem: Problem) => Sighting['cover'],
): Sighting[] {
  return problems.flatMap((problem) => {
    const { code, part, automationFaults, values } = problem;
    const all = automationFaults?.map((fault) => wordFault(fault, problem, names)) ?? [wordProblem(problem, names)];
    return all.map(({ subject, headline, text }) => ({
      id: idOf(code, subject),
      text: shown(text),
      headline: shown(headline),
      part,
      ...(values?.['worsenedMs'] !== undefined && { worsenedMs: Number(values['worsenedMs']) }),
      cover: coverOf(problem),
    }));
  });
}

/** The subject is hashed because the id becomes a KV key, and a subject may contain any text. */
function idOf(code: string, subject: Subject): string {
  return `${code}/${hash('sha256', JSON.stringify(subject, Object.keys(subject).sort())).slice(0, 16)}`;
}

function wordProblem({ code, reason, subject, values }: Problem, { nodeOf, labelOf }: Names): Worded {
  const facts = { ...subject, ...values };
  const { part, device } = facts;
  const node = part && nodeOf(String(part));
  const named = { ...facts, ...(node && { part: node }), ...(device && { device: labelOf(String(device)) }) };
  // A code without wording passes on an error, whose message is shown as it is.
  const [headline, detail] = problemText(code, named) ?? [node ? `${node}: ${reason}` : reason];
  const text = detail ? `${sentence(headline)} ${detail}` : headline;
  const { part: owner } = subject;
  return { subject: { ...subject, ...(owner && { part: nodeOf(owner) }) }, headline, text };
}

/** Each fault of an automation is a problem of its own. A fault that concerns no automation or switch concerns the reporting node. */
function wordFault(fault: AutomationFault, { automation, part = '' }: Problem, { nodeOf, labelOf }: Names): Worded {
  const lookup: Lookup = (device, metric) => ({ name: labelOf(device), label: metricLabel(metric) });
  const owner = automation === undefined ? { part: nodeOf(part) } : { automation };
  const text = factText(fault, lookup);
  const subject = { ...owner, fault: fault.kind, ...('output' in fault && { output: fault.output }) };
  return { subject, headline: faultHeadline(fault) ?? text, text };
}

const sentence = (text: string): string => (text.endsWith('.') ? text : `${text}.`);
const shown = (text: string): string => oneLine(sentence(withoutUrls(text)), LENGTH_MAX);
