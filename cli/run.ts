import { CommanderError } from 'commander';
import { type CommandIo, withIo } from '../core/base/command/io.ts';
import { pasteableText } from '../core/base/command/pasteable-command.ts';
import { reportedAs } from '../core/base/errors/exit-codes.ts';
import { EXIT, errorLine, exitCodeOf } from '../core/base/errors/index.ts';
import { overrideExits } from './arguments/common-options.ts';
import { createProgram } from './program.ts';

/**
 * Runs one command in this process, and resolves with its exit code. `argv` has the form of `process.argv`: Node.js, the script
 * that `up` spawns, then the arguments.
 */
export function runCli(argv: readonly string[], io: CommandIo): Promise<number> {
  return withIo(io, async () => {
    const program = createProgram(argv[1] as string);
    overrideExits(program);
    try {
      await program.parseAsync(argv);
      return Number(io.exitCode ?? EXIT.ok);
    } catch (error) {
      if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.ok : EXIT.usage;
      // Set by a gateway that runs this command, and words the failure for its own user.
      if (process.env['LATTICE_ERROR_JSON'] === '1') {
        const { code, message, remedy } = reportedAs(error);
        io.stderr.write(`${JSON.stringify({ error: { code, message, remedy } })}\n`);
      } else io.stderr.write(`${pasteableText(errorLine(error))}\n`);
      return exitCodeOf(error);
    }
  });
}
