import { oneLine } from '../../../core/command/output.ts';
import { ERROR_CODES, type ErrorCode, withoutUrls } from '../../../core/errors/index.ts';
import { isDeviceProblem, metricLabel } from '../../../core/protocol/index.ts';
import type { Problem } from '../../../core/protocol/verdict.ts';
import { plainReason } from '../../../core/protocol/wording/released-sentences.ts';
import type { Sighting } from './tracker.ts';

const LENGTH_MAX = 400;
/**
 * Fixed messages for disk problems, by problem code. A node's broker and gateway both report such a problem, with different file names and
 * system errors, so a fixed message merges the two reports into one.
 */
const ABOUT_NODE: [code: RegExp, text: (node: string) => string][] = [
  [/^DISK_FULL$/, (node) => `The disk of ${node} is full, so it cannot save readings. Free some space.`],
  [
    /^DISK_FAILED$/,
    (node) => `The disk of ${node} is read-only or failing, so it cannot save readings. Check or replace it.`,
  ],
  [/_DAMAGED$/, (node) => `A file on ${node} was damaged, and some data is lost. Check its disk.`],
];
const ONCE_PER_NODE = ['NODE_DOWN', 'DISK_FILLING'];
const LEADING_DEVICE = /^[\w.-]+(?=[:,] | sent )/;
const PART = /\b(?:broker|gateway)-\d+\b/g;
const COMMAND = /(?:^|[ `])(?:lattice|--[a-z][\w-]*)(?=[ `.]|$)/;

export interface Names {
  nodeOf(part: string): string;
  /** Undefined if there is no such device. */
  labelOf(device: string): string | undefined;
}

/** Words a problem for the owner. Its key leaves out the reporting gateway, which changes in a failover. */
export function sightingOf(problem: Problem, { nodeOf, labelOf }: Names): Sighting {
  const { code, reason, part, rule, automation } = problem;
  const node = nodeOf(part ?? '');
  const fixed = ABOUT_NODE.find(([pattern]) => pattern.test(code))?.[1](node);
  const device = isDeviceProblem(problem) ? LEADING_DEVICE.exec(reason)?.[0] : undefined;
  const subject = fixed || ONCE_PER_NODE.includes(code) ? node : (rule ?? automation ?? device ?? '');
  const labelled = plainReason(withoutUrls(reason), (each, metric) => {
    const name = labelOf(each);
    return name === undefined ? undefined : { name, label: metricLabel(metric) };
  });
  const plain = labelled
    .split(/(?<=[.;]) /)
    .filter((clause, at) => at === 0 || !COMMAND.test(clause))
    .join(' ')
    .replace(
      /^The job (\S+) has failed \d+ times.*/,
      'Routine maintenance ($1) keeps failing. See System in the console',
    )
    .replace(LEADING_DEVICE, (name) => labelOf(name) ?? name)
    .replace(PART, (id) => (labelOf(id) === undefined ? nodeOf(id) : id))
    .replace(/\b[A-Z]+(?:_[A-Z]+)+\b/g, (word) => ERROR_CODES[word as ErrorCode]?.what.slice(0, -1) ?? word)
    .replace(/;(?= [A-Z])/g, '.')
    .replace(/[.;]*$/, '.');
  return { key: `${code}/${subject}`, text: fixed ?? oneLine(plain, LENGTH_MAX), part };
}
