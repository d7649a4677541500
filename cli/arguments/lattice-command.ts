import { Command as Commander } from 'commander';
import { run } from './common-options.ts';

/** A commander command with the conventions that all of Lattice's commands share. Its subcommands have them too. */
export class Command extends Commander {
  override createCommand(name?: string): Command {
    return new Command(name);
  }

  /** Adds notes and examples to the end of `--help`. Begin the text with a line break. */
  details(text: string): this {
    return this.addHelpText('after', text);
  }

  /** Sets the action. It gets the options, then the arguments, and resolves with the exit code. */
  run(action: Parameters<typeof run>[0]): this {
    return this.action(run(action));
  }
}
