import { homedir } from 'node:os';
import { join, parse, resolve } from 'node:path';
import { io } from '../../core/base/command/io.ts';
import { bytes } from '../../core/base/command/output.ts';
import { pasteableText } from '../../core/base/command/pasteable-command.ts';
import { type Prompter, TerminalPrompter } from '../../core/base/command/prompter.ts';
import { shellQuote } from '../../core/base/command/shell-quote.ts';
import { codeOf, EXIT, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { type InputOptions, inputsYaml } from '../../core/device/setup/inputs.ts';
import { configLines } from '../../core/device/setup/sensors.ts';
import { type BootFiles, bootFilesOf } from './boot-files.ts';
import { isFolder, readBootFolder, writeBootFolder } from './boot-folder.ts';
import { bootFilesOnCard, verifyCard, writeCard, writeIdentity } from './card.ts';
import { candidates, checkApart, checkRoom, choose, confirmed } from './choose.ts';
import { checkDigest, openImage } from './image.ts';
import { makePayload } from './payload.ts';
import { awaitsFirstBoot, cardSettings } from './plan/card-settings.ts';
import { findFirstBoot } from './plan/first-boot.ts';
import type { FirstBoot } from './plan/first-boots.ts';
import type { NodeIdentity } from './plan/identity.ts';
import { planFiles } from './plan/plan.ts';
import { progressLine } from './progress.ts';
import { type CardPlan, report, settingsNotes } from './report.ts';
import { type IdentityOptions, identitiesOf } from './settings.ts';
import type { TargetLimits } from './target/block-devices.ts';

export interface FlashOptions extends IdentityOptions, InputOptions {
  sensors?: string[];
  overlay?: string[];
  init?: FirstBoot;
  sha256?: string;
  nodeBinary?: string;
  cache?: string;
  labels?: string;
  maxSizeGib: number;
  allowVirtual: boolean;
  /** Revokes the credentials of the previous device with this name. */
  reprovision: boolean;
  /** The device's current name, if it has been renamed. `name` is then the name that the device still logs in with. */
  presentName?: string;
  dryRun: boolean;
  yes: boolean;
  json: boolean;
  /** Revokes the device's passwords that were issued before `issuedSince` (Unix time in seconds). */
  lockOut(device: { data: string; site: string; device: string }, issuedSince: number): Promise<void>;
}

const GIB = 1024 ** 3;
/** Space left free on the boot partition for the operating system's later use. */
const SPARE_BYTES = 8 * 1024 * 1024;

export function candidatesFor(options: FlashOptions): Promise<string> {
  return candidates(limitsOf(options));
}

/** Verifies a card that has not booted yet. Resolves with the exit code. Rejects with FLASH_UNFINISHED or FLASH_DIFFERS. */
export async function verify(path: string, { json }: Pick<FlashOptions, 'json'>): Promise<number> {
  if (await isFolder(path)) throw new LatticeError('USAGE', '--verify takes a card or an image file, not a folder.');
  const manifest = await verifyCard(path);
  if (manifest === undefined) {
    note(`${path} has no flash manifest: it was not written by \`lattice flash\`, or has booted since.`);
    return EXIT.failed;
  }
  const { node, site, instance, image } = manifest;
  const text = json
    ? JSON.stringify({ target: path, node, site, instance, image })
    : `${path} is verified: device ${node}, site ${site}, image ${image}.`;
  io().stdout.write(`${text}\n`);
  return EXIT.ok;
}

/**
 * Writes an image plus the shim to one or more cards. Resolves with the exit code. Rejects with USAGE, REFUSED_FOR_SAFETY,
 * IMAGE_UNUSABLE, RUNTIME_UNAVAILABLE, FLASH_DIFFERS and others.
 */
export async function flash(
  imagePath: string,
  targetPath: string,
  options: FlashOptions,
  prompter: Prompter = new TerminalPrompter(),
): Promise<number> {
  try {
    if (options.reprovision) checkReprovision(options);
    // Validate everything before touching a card.
    const targets = targetsOf(targetPath, options.count);
    const limits = limitsOf(options);
    const first = await choose(targets[0] as string, limits);
    const inputs = inputsYaml(options, note);
    const identities = await identitiesOf(options, prompter, note);
    const image = await openImage(imagePath);
    for (const target of targets) await checkApart(imagePath, target);
    checkRoom(first, image.sizeBytes);
    if ((await checkDigest(imagePath, options.sha256)) === undefined) {
      note(`The image was not verified: pass --sha256, or put ${image.name}.sha256 next to it.`);
    }
    const boot = await bootFilesOf(image);
    const plans = await plansOf(identities, boot, { ...options, inputs });
    settingsNotes(plans[0] as CardPlan, false).forEach(note);
    if (!options.dryRun) {
      for (const [index, plan] of plans.entries()) {
        const { identity, files } = plan;
        const { node } = identity;
        if (index > 0 && first.isDevice) await prompter.ask(`Insert the card for ${node}, then press Enter. `);
        const target = await confirmed(targets[index] as string, limits, options.yes, prompter);
        checkRoom(target, image.sizeBytes);
        const onProgress = progressLine(image.sizeBytes, io().stderr);
        await writeCard(image, { target, partition: boot.partition, identity, files, onProgress });
        if (options.reprovision) await lockOutBefore(identity, options);
        note(writtenText(target.path, plan));
      }
    }
    await report(plans, { ...options, target: targetPath });
    return EXIT.ok;
  } finally {
    prompter.close();
  }
}

/** Gives a flashed card a new identity and revokes the old one. Resolves and rejects as `flash` does. */
export async function reprovision(
  targetPath: string,
  options: FlashOptions,
  prompter: Prompter = new TerminalPrompter(),
): Promise<number> {
  if (options.count > 1) throw new LatticeError('USAGE', '--reprovision takes one card at a time.');
  checkReprovision(options);
  try {
    const limits = limitsOf(options);
    const boot = await bootFilesOnCard((await choose(targetPath, limits)).path);
    // Falls back to `firstrun`, the only first-boot mechanism that leaves no trace on a card that has booted.
    const init = options.init ?? findFirstBoot(boot.read, 'firstrun');
    const inputs = inputsYaml(options, note);
    const plans = await plansOf(await identitiesOf(options, prompter, note), boot, { ...options, init, inputs });
    const { identity, files, firstBoot } = plans[0] as CardPlan;
    if (firstBoot === 'rpi-preseed') {
      throw new LatticeError('USAGE', 'An rpi-preseed system is configured only at first boot; flash the card again.');
    }
    settingsNotes(plans[0] as CardPlan, true).forEach(note);
    if (!options.dryRun) {
      const target = await confirmed(targetPath, limits, options.yes, prompter);
      await writeIdentity({ target, partition: boot.partition, identity, files });
      await lockOutBefore(identity, options);
      note(`${identity.node} has a new password, and its earlier ones are revoked.`);
      note('If the card had another name, that one still has access until you run `lattice device remove OLD_NAME`.');
    }
    await report(plans, { ...options, target: targetPath });
    return EXIT.ok;
  } finally {
    prompter.close();
  }
}

/** Adds the shim to a card's mounted boot partition, and erases nothing. Resolves and rejects as `flash` does. */
export async function flashFolder(
  folder: string,
  options: FlashOptions,
  prompter: Prompter = new TerminalPrompter(),
): Promise<number> {
  try {
    if (options.count > 1) throw new LatticeError('USAGE', 'A boot partition is one card; omit --count.');
    if (options.reprovision) checkReprovision(options);
    const boot = await readBootFolder(folder);
    const init = options.init ?? findFirstBoot(boot.read, 'firstrun');
    const mayHaveBooted = !awaitsFirstBoot(boot.read);
    if (init === 'rpi-preseed' && mayHaveBooted && options.init === undefined) {
      const advice = 'Write the card again, or pass --init rpi-preseed if it has never booted';
      throw new LatticeError('USAGE', `An rpi-preseed system is configured only at first boot. ${advice}.`);
    }
    const inputs = inputsYaml(options, note);
    const identities = await identitiesOf(options, prompter, note);
    const [plan] = (await plansOf(identities, boot, { ...options, init, inputs })) as [CardPlan];
    settingsNotes(plan, mayHaveBooted).forEach(note);
    if (!options.dryRun) {
      await writeBootFolder(folder, plan.files);
      if (options.reprovision) await lockOutBefore(plan.identity, options);
      note(`${writtenText(folder, plan, mayHaveBooted)} Eject the card before you remove it.`);
    }
    await report([plan], { ...options, target: folder });
    return EXIT.ok;
  } finally {
    prompter.close();
  }
}

function writtenText(path: string, { identity, after, hasSensors }: CardPlan, mayHaveBooted = false): string {
  const { node, site, brokers, isUnreachable, enrolment } = identity;
  if (isUnreachable)
    return `${path} is written, but ${node} cannot join until it can reach ${brokers[0]}: see the warning above.`;
  const lacks = mayHaveBooted ? '' : [!after.wifi && 'Wi-Fi', !hasSensors && 'sensors'].filter(Boolean).join(' or ');
  const outcome = enrolment
    ? `each Raspberry Pi that boots from it asks to join site ${site}`
    : `a Raspberry Pi will boot from it as ${node} in site ${site}`;
  return `${path} is ready${lacks && `, but without ${lacks}`}: ${outcome}.`;
}

async function plansOf(
  identities: readonly NodeIdentity[],
  { read, freeBytes }: Omit<BootFiles, 'partition'>,
  options: FlashOptions & { inputs: string | undefined },
): Promise<CardPlan[]> {
  const { init, nodeBinary, inputs } = options;
  const overlays = configLines(options, read);
  const before = cardSettings(read);
  const cache = options.cache ?? join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'lattice');
  const payload = await makePayload(resolve(cache), nodeBinary);
  return identities.map((identity) => {
    const plan = planFiles({ identity, payload, overlays, inputs, firstBoot: init, read });
    const neededBytes = plan.files.reduce((sum, { content }) => sum + content.byteLength, SPARE_BYTES);
    if (neededBytes > freeBytes) {
      const room = `${bytes(freeBytes)} are free, and ${bytes(neededBytes)} are needed`;
      throw new LatticeError('IMAGE_UNUSABLE', `The boot partition is too small: ${room}.`);
    }
    const written = (name: string): string | undefined => {
      const file = plan.files.find(({ path }) => path === name);
      return file === undefined ? read(name) : Buffer.from(file.content).toString('utf8');
    };
    const hasInputs = /^(serial|commands|modbus):/m.test(written('lattice/shim.yaml') ?? '');
    const hasSensors = hasInputs || overlays.some((line) => line.startsWith('dtoverlay='));
    return { identity, ...plan, before, after: cardSettings(written), hasSensors };
  });
}

function limitsOf({ maxSizeGib, allowVirtual }: FlashOptions): TargetLimits {
  return { sizeBytesMax: maxSizeGib * GIB, allowVirtual };
}

/** Cards reuse the same device path; files are numbered card-1.img, card-2.img and so on. */
function targetsOf(path: string, count: number): string[] {
  const { dir, name, ext } = parse(path);
  const isOne = count === 1 || path.startsWith('/dev/');
  return Array.from({ length: count }, (_, index) => (isOne ? path : join(dir, `${name}-${index + 1}${ext}`)));
}

function checkReprovision({ passwordFile, siteKeyFile }: FlashOptions): void {
  if (passwordFile === undefined && siteKeyFile === undefined) return;
  throw new LatticeError(
    'USAGE',
    '--reprovision locks out the old identity in the mesh in --data; do not pass another key.',
  );
}

/** Revokes the device's passwords issued before this identity's. */
async function lockOutBefore(
  { site, node, password }: NodeIdentity,
  { data, lockOut, presentName = node }: FlashOptions,
): Promise<void> {
  const issuedSince = Number(password.split('.')[0]);
  try {
    await lockOut({ data, site, device: node }, issuedSince);
  } catch (cause) {
    const again = `lattice device lock-out ${presentName} --site ${site} --issued-since ${issuedSince} --data ${shellQuote(data)}`;
    const detail = `The card for ${node} is ready, but the old identity still has access (${messageOf(cause)}). Lock it out with: ${again}\n`;
    throw new LatticeError(codeOf(cause), detail, { cause });
  }
}

function note(text: string): void {
  io().stderr.write(`${pasteableText(text)}\n`);
}
