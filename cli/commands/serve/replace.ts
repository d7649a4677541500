import { io } from '../../../core/base/command/io.ts';
import { oneLine } from '../../../core/base/command/output.ts';
import { TerminalPrompter } from '../../../core/base/command/prompter.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import { systemClock as clock, delay } from '../../../core/base/time/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { DELIVERY } from '../../../core/operations/delivery.ts';
import { gapText } from '../../../core/protocol/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import type { OfflineNode } from '../../../server/messages.ts';
import { auditedOrDeferred } from '../../offline/audit-log.ts';
import { meshStatus } from '../../offline/status/status.ts';

const SETTLE_MS_MAX = 60_000;
const POLL_MS = 1_000;

const tell = (text: string): void => void io().stderr.write(`${text}\n`);

/** Decides which offline node a joining machine replaces: the one that `--replace` names, or one that the user confirms. */
export async function chooseReplaced(
  offline: readonly OfflineNode[],
  named: string | undefined,
): Promise<string | undefined> {
  if (named !== undefined) {
    for (const risk of offline.find(({ name }) => name === named)?.risks ?? []) tell(oneLine(risk, 500));
    return named;
  }
  for (const { name, hostname, address, risks } of offline) {
    const subject = `${name} (${oneLine(hostname)}, ${address}) is offline.`;
    if (!io().stdin.isTTY) {
      tell(`${subject} A machine that replaces it joins with --replace ${name}.`);
      continue;
    }
    tell(`${subject} Replacing it removes it for good, and accepts the loss of anything that only it has.`);
    for (const risk of risks) tell(oneLine(risk, 500));
    const prompter = new TerminalPrompter();
    const answer = await prompter.ask(`Does this machine replace ${name}? [y/N] `).finally(() => prompter.close());
    if (/^y(es)?$/i.test(answer)) return name;
  }
  return undefined;
}

/** Audits a replacement, and prints and acknowledges the losses of the replaced node's broker, and no others. Never rejects. */
export async function settleReplacement(dataDir: string, name: string, signal: AbortSignal): Promise<void> {
  const broker = name.replace('node', 'broker');
  const deadlineMs = clock.monotonicMs() + SETTLE_MS_MAX;
  for (let failure = ''; !signal.aborted; await delay(clock, POLL_MS, signal)) {
    if (clock.monotonicMs() > deadlineMs) return tell(`Replaced ${name}, but ${failure}. See \`lattice gap list\`.`);
    try {
      const endpoints = loadEndpoints(dataDir);
      const { delivery, gateways } = await meshStatus(endpoints, clock);
      failure = 'its losses are not known yet';
      const origins = gateways.flatMap((gateway) => gateway.delivery?.origins ?? []);
      if (delivery === undefined || origins.some((each) => each.broker === broker && each.state !== 'lost')) continue;
      const gaps = delivery.gaps.filter(({ node, acknowledged }) => node === broker && !acknowledged);
      const details = { names: [name], gaps: gaps.map(({ id, cause, count }) => ({ id, cause, count })) };
      await auditedOrDeferred(dataDir, { act: 'node.replace', details }, async () => {
        const body = { ids: gaps.map(({ id }) => id) };
        const online = endpoints.gateways.filter(({ id }) => gaps.length > 0 && gateways.some((up) => up.id === id));
        for (const at of online) await callGateways(endpoints, DELIVERY.acknowledgeGaps, { at, body });
      });
      const advice = `If the other stores are damaged, ${name} may hold the only copy of some readings. Keep its disk until \`lattice store check\` succeeds.`;
      return tell(
        [
          `Replaced ${name}.`,
          ...gaps.map((gap) => `Acknowledged: ${gapText(gap)}`),
          ...(outputOf(endpoints.store).isEmbedded ? [advice] : []),
        ].join('\n'),
      );
    } catch (error) {
      failure = `could not check its losses: ${messageOf(error)}`;
    }
  }
}
