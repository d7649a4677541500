import { execFileSync } from 'node:child_process';
import { fullRemedyOf } from '../../../core/base/errors/codes.ts';
import { ERROR_CODES, type ErrorCode, EXIT, exitCodeOf, LatticeError } from '../../../core/base/errors/index.ts';
import { SOURCE_ENTRY } from '../../support/mesh.ts';
import { type CommandNode, commandTree } from '../command-tree.ts';
import { code, linkTo, page, table } from './page.ts';

const EXIT_MEANINGS: Record<(typeof EXIT)[keyof typeof EXIT], string> = {
  [EXIT.ok]: 'Success.',
  [EXIT.failed]: 'The operation or a check failed.',
  [EXIT.usage]: 'Invalid arguments or configuration.',
  [EXIT.unreachable]: 'The target is unreachable, or authentication failed.',
  [EXIT.refused]: 'Refused for safety, or a lock or name is taken.',
  [EXIT.lockLost]: 'A lock was lost, or a card is partly written.',
  [EXIT.drift]: '`lattice apply --dry-run` found a difference.',
};

export function cliPage(): string {
  const root = commandTree();
  root.help = execFileSync(process.execPath, [SOURCE_ENTRY, 'help', '--all'], { encoding: 'utf8' }).trim();
  const visible = ({ commands }: CommandNode): CommandNode[] => commands.filter(({ isHidden }) => !isHidden);
  const sections = (command: CommandNode, path: string[]): string[] => [
    `${path.length > 2 ? '###' : '##'} ${path.join(' ')}`,
    `\`\`\`text\n${command.help}\n\`\`\``,
    ...visible(command).flatMap((child) => sections(child, [...path, child.names[0]!])),
  ];
  return page(
    'CLI reference',
    'The output of `lattice help --all`, and the `--help` of every command. See also the [exit codes](errors.md#exit-codes).',
    table(
      ['Command', 'Purpose'],
      visible(root).map(({ names, summary }) => [linkTo(`lattice ${names[0]}`), summary]),
    ),
    ...sections(root, ['lattice']),
  );
}

export function errorsPage(): string {
  const rows = (Object.keys(ERROR_CODES) as ErrorCode[]).sort().map((name) => {
    const [{ what }, remedy] = [ERROR_CODES[name], fullRemedyOf(name)];
    return [code(name), what, remedy, String(exitCodeOf(new LatticeError(name, '')))];
  });
  return page(
    'Error reference',
    'Error codes appear in command output, logs, HTTP responses and dead letters. Match on the code: it is stable, while messages may change.',
    '## Exit codes',
    table(['Exit code', 'Meaning'], Object.entries(EXIT_MEANINGS)),
    '## Error codes',
    'The exit code applies when the error ends a command.',
    table(['Code', 'Meaning', 'Remedy', 'Exit code'], rows),
  );
}
