import { io } from '../../../../core/base/command/io.ts';
import { EXIT, LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { gatewayWarnings } from '../../../../core/clients/gateway-client/warnings.ts';
import { type ShowEvent, Timeline } from '../../../views/timeline.ts';
import { EXIT_INTERRUPTED, interruption } from '../drill.ts';
import { commit } from './commit.ts';
import { federation } from './federation.ts';
import { berkeley, election, partition } from './gateways.ts';
import type { ShowName } from './names.ts';
import { ShowSite, type SiteOptions } from './site.ts';
import { buffering, repair } from './stores.ts';

/** Each drill waits for the nodes to report the expected outcome, and then resolves with a summary of it. */
const DRILLS = { federation, election, berkeley, partition, buffering, repair, commit };

/** Runs a drill and prints its timeline. Returns exit code 1 if the nodes miss the expected outcome. The caller must then exit. */
export async function show(name: ShowName, options: SiteOptions & { json: boolean }): Promise<number> {
  const output = options.json ? io().stderr : io().stdout;
  const events: ShowEvent[] = [];
  // Suppresses the gateways' warning that the drills' pump has never connected.
  gatewayWarnings.report = () => {};
  const interrupted = interruption();
  const timeline = new Timeline((event) => {
    events.push(event);
    output.write(
      `${(event.atMs / 1_000).toFixed(1).padStart(6)} s  ${(event.node ?? '>>>').padEnd(12)} ${event.text}\n`,
    );
  });
  const site = new ShowSite(options, timeline);
  const finished = DRILLS[name](site, timeline).then(
    (summary) => ({ ok: true, summary }),
    (error) => (error instanceof LatticeError ? Promise.reject(error) : { ok: false, summary: messageOf(error) }),
  );
  const result = await Promise.race([finished, interrupted]).finally(() => site.destroy());
  if (result === undefined) return EXIT_INTERRUPTED;
  output.write(`\n${result.ok ? 'Passed' : 'FAILED'}: ${result.summary}\n`);
  if (options.json) io().stdout.write(`${JSON.stringify({ show: name, ...result, events })}\n`);
  return result.ok ? EXIT.ok : EXIT.failed;
}
