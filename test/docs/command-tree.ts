import { execFileSync } from 'node:child_process';
import type { Option } from 'commander';
import { SOURCE_ENTRY } from '../support/mesh.ts';

export interface CommandNode {
  /** The name, then its aliases. */
  names: string[];
  summary: string;
  help: string;
  isHidden: boolean;
  /** Runs when its parent is called without a subcommand. */
  isDefault: boolean;
  argumentsMax: number | null;
  options: Pick<Option, 'short' | 'long' | 'required' | 'optional' | 'variadic'>[];
  commands: CommandNode[];
}

export function commandTree(): CommandNode {
  const probe = `--import=${new URL('command-probe.ts', import.meta.url)}`;
  return JSON.parse(execFileSync(process.execPath, [probe, SOURCE_ENTRY, '--help'], { encoding: 'utf8' }));
}
