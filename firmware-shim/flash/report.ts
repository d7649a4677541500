import { writeFile } from 'node:fs/promises';
import { io } from '../../core/base/command/io.ts';
import { bytes, oneLine } from '../../core/base/command/output.ts';
import { labelSheet } from './labels.ts';
import type { CardSettings } from './plan/card-settings.ts';
import { KEYS_PATH } from './plan/first-boot.ts';
import type { FirstBoot } from './plan/first-boots.ts';
import type { NodeIdentity } from './plan/identity.ts';
import type { PlannedFile } from './plan/plan.ts';

export interface CardPlan {
  identity: NodeIdentity;
  firstBoot: FirstBoot;
  files: readonly PlannedFile[];
  /** The boot partition's settings before and after these files are written. */
  before: CardSettings;
  after: CardSettings;
  hasSensors: boolean;
}

function keptOf({ before, after, identity }: CardPlan): CardSettings {
  return {
    user: before.user === after.user ? before.user : undefined,
    sshKeys: before.sshKeys.filter((key) => after.sshKeys.includes(key)),
    wifi: identity.wifi === undefined ? before.wifi : undefined,
  };
}

/** Says what a card keeps and lacks. One that `mayHaveBooted` can have settings that its boot partition no longer shows. */
export function settingsNotes(plan: CardPlan, mayHaveBooted: boolean): string[] {
  const { identity, files, before, after, hasSensors } = plan;
  const { user, sshKeys, wifi } = keptOf(plan);
  const keys = sshKeys.length > 0 && `${sshKeys.length} SSH ${sshKeys.length === 1 ? 'key' : 'keys'}`;
  const kept = [user && `the user ${user}`, keys, wifi && `the Wi-Fi network "${wifi}"`].filter(Boolean);
  const isOtherUser = identity.sshKeys.length > 0 && user && user !== identity.user;
  const unless = mayHaveBooted ? ', unless an earlier boot set that up' : '';
  return [
    kept.length > 0 && `Kept from the card's settings: ${kept.join(', ')}.`,
    files.some(({ path }) => path === KEYS_PATH)
      ? 'The card has booted before, so --ssh-key logs in as the first user that it already has.'
      : isOtherUser && `--ssh-key logs in as ${user}, not ${identity.user}.`,
    identity.wifi && before.wifi && `--wifi-ssid replaces the card's settings for "${before.wifi}".`,
    !after.wifi &&
      `No Wi-Fi${unless}: the Pi needs a network cable. To change that, add --wifi-ssid and --wifi-country.`,
    !hasSensors &&
      `No sensors${unless}: the Pi reports only its own health. To change that, add --sensors, --serial, --command or --modbus.`,
  ].flatMap((line) => (line ? oneLine(line, 300) : []));
}

export async function report(
  plans: readonly CardPlan[],
  { target, dryRun, json, labels }: { target: string; dryRun: boolean; json: boolean; labels?: string | undefined },
): Promise<void> {
  if (labels !== undefined && !dryRun) await writeFile(labels, labelSheet(plans.map(({ identity }) => identity)));
  if (json) {
    const cards = plans.map(({ identity: { node, site, instance }, firstBoot, files, after, hasSensors }, at) => ({
      node,
      site,
      instance,
      firstBoot,
      kept: keptOf(plans[at] as CardPlan),
      hasWifi: after.wifi !== undefined,
      hasSensors,
      files: files.map(({ path, content, isSecret }) => ({ path, bytes: content.byteLength, isSecret })),
    }));
    const fleet = plans[0]?.identity.enrolment;
    const enrolment = fleet && { ...fleet, token: undefined };
    io().stdout.write(`${JSON.stringify({ target, dryRun, cards, enrolment })}\n`);
  } else if (dryRun) io().stdout.write(plans.map(planText).join('\n'));
}

/** The contents of Lattice's payload files are not printed. */
const OURS = /^lattice\//;

function planText({ identity: { node, site }, firstBoot, files }: CardPlan): string {
  const parts = files.map(({ path, content, isSecret }) => {
    const head = `--- ${path} (${bytes(content.byteLength)}${isSecret ? ', contains a secret, not shown' : ''})\n`;
    return isSecret || OURS.test(path) ? head : `${head}${Buffer.from(content).toString('utf8')}`;
  });
  return `${node} in site ${site}, set up by ${firstBoot}. These files would be written to the boot partition:\n${parts.join('')}`;
}
