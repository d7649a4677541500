import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { io } from '../../../core/base/command/io.ts';
import { oneLine } from '../../../core/base/command/output.ts';
import { SHADOWS } from '../../../core/operations/desired-state.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { isSame, mergePatch, type ShadowDocument, type ShadowState } from '../../../core/protocol/index.ts';
import { callSite } from '../../clients/gateway-api.ts';

/** The `refused` list in a device's reported state. `version` is the shadow version that it refused; a device may omit it. */
export const REFUSALS = z.array(z.object({ setting: z.string(), reason: z.string(), version: z.int().optional() }));

const POLL_MS = 100;
const POLLS_MAX = 20;
/** The minimum number of polls after deleting a setting. A deletion leaves no delta to wait for, but the device may still refuse it. */
const DELETION_POLLS = 7;

/** Waits briefly for a device to report on a change, and warns of each setting that it refused or has not confirmed. `shadow` is the last one read. */
export async function warnOfRefusals(
  options: { data: string },
  { site, device, version }: { site: string; device: string; version: number },
  patch: ShadowState,
): Promise<{ shadow: ShadowDocument; isRefused: boolean } | undefined> {
  const warn = (text: string): unknown => io().stderr.write(`Warning: ${site}/${device} ${oneLine(text, 400)}\n`);
  const pollsMin = isSame(patch, mergePatch({}, patch)) ? 0 : DELETION_POLLS;
  const call = { params: { site, device } };
  // The change is already made, so a failed read must not fail the command.
  const entry = pollsMin > 0 ? await callSite(options, DEVICES.get, call).catch(() => undefined) : undefined;
  if (entry?.availability === 'offline') return void warn('is offline. It gets the change when it reconnects.');
  for (let polls = 0; ; polls++, await sleep(POLL_MS)) {
    const shadow = await callSite(options, SHADOWS.get, call).catch(() => undefined);
    if (shadow === undefined) return undefined;
    const { reported, delta = {} } = shadow.state;
    if (reported === undefined) return void warn('has not reported any settings yet, so it may not apply them.');
    const isLast = polls === POLLS_MAX;
    const refused = (REFUSALS.safeParse(reported['refused']).data ?? []).filter((one) =>
      one.version === undefined ? isLast && one.setting in delta : one.version >= version,
    );
    const open = Object.keys(patch).filter(
      (name) => (shadow.version < version || name in delta) && !refused.some(({ setting }) => setting === name),
    );
    if (!isLast && (open.length > 0 || polls < pollsMin)) continue;
    for (const { setting, reason } of refused) warn(`refused ${setting}: ${reason}`);
    if (open.length > 0) warn(`has not confirmed ${open.join(', ')} yet. Check with \`lattice shadow get ${device}\`.`);
    // A device may repeat its refusal of another setting, which is no fault of this change.
    return { shadow, isRefused: refused.some(({ setting }) => setting in patch) };
  }
}
