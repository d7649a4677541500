import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addGapCommands(program: Command): void {
  const gap = program
    .command('gap')
    .description('list or acknowledge losses of readings')
    .details(`
A gap records readings that were dropped at a limit or lost with a disk. \`lattice status\` exits with 1 until every
gap is acknowledged, and again if one grows. The gap \`damage\` stands for what damaged files lost on this node.

Examples:
  $ lattice gap list
  $ lattice gap ack --all --reason 'replaced the SD card of broker-1'`);
  meshOptions(gap.command('list'))
    .description('list gaps with their cause, size, time range and devices')
    .details('\nExamples:\n  $ lattice gap list\n  $ lattice gap list --json')
    .run(async (options) => (await import('./gaps.ts')).listGaps(options));
  meshOptions(gap.command('ack [ids...]'))
    .description('acknowledge gaps, and record that in the audit log')
    .option('--all', 'every gap', false)
    .option('--reason <text>', 'a note for the audit log')
    .details(
      `\nExamples:\n  $ lattice gap ack --all\n  $ lattice gap ack store --reason 'deleted test data'\n  $ lattice gap ack damage`,
    )
    .run(async (options, ids) => (await import('./gaps.ts')).acknowledgeGaps({ ...options, ids }));
}
