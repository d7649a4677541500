import { oneLine } from '../../../core/command/output.ts';
import { INPUT_STATUS } from '../../../core/protocol/device-meta.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { DeviceEntry } from './live-device.ts';

const REASON_LENGTH_MAX = 400;

/** The failing sensor inputs of a device that runs the firmware shim. Empty if the device is offline, as its last report is outdated. */
export function inputProblems({ device, availability, meta, metrics }: DeviceEntry): Finding[] {
  return (availability === 'offline' ? [] : (meta?.inputs ?? [])).flatMap((metric) => {
    const status = metrics[metric] === null ? 'It cannot be read.' : metrics[metric];
    if (typeof status !== 'string' || Object.values(INPUT_STATUS).includes(status)) return [];
    const subject = { device, input: metric.replace(/_status$/, '') };
    const finding = findingOf('INPUT_FAILED', subject, { cause: oneLine(status, REASON_LENGTH_MAX) });
    return { ...finding, reason: oneLine(finding.reason, REASON_LENGTH_MAX) };
  });
}
