import { randomUUID } from 'node:crypto';
import { mkdtemp, open, rm, writeFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join, relative } from 'node:path';
import { equalSecrets } from '../../../core/auth/index.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import {
  findKeyNote,
  keyFor,
  makePrivateDirectory,
  readKeyFile,
  writeKeyNote,
} from '../../../core/base/files/index.ts';
import { systemClock as clock, DAY_MS, type Timer } from '../../../core/base/time/index.ts';
import { isLoopback } from '../../../core/net/index.ts';
import type { RestoreRequest, Restorer, RestoreState } from '../../../core/operations/recovery.ts';
import { guardSpace, loadSettings, settleNetwork } from '../../../core/site/local-mesh/index.ts';
import { ownRecord } from '../../../server/folder.ts';
import type { NodeSetup } from '../../../server/plan.ts';
import { type NodeChoice, prepareNode } from '../../../server/prepare.ts';
import { refuse } from '../../../server/refuse.ts';
import { commitStagedSite, STAGING_FOLDER } from '../../offline/data-folder/staged-site.ts';

const UPLOAD_KEPT_MS = DAY_MS;

/** Restores a backup into a staging folder while the empty site keeps running. `lattice serve` then restarts with the restored data. */
export class ConsoleRestore implements Restorer {
  state: RestoreState = {};
  /** Called once the backup is restored into the staging folder. The handler must stop the node, and then call `adopt`. */
  onStaged = (): void => {};
  readonly #dataDir: string;
  readonly #staging: string;
  readonly #file: string;
  readonly #stopped = new AbortController();
  #upload: { ticket: string; bytes: number; expiry: Timer } | undefined;
  #staged: string | undefined;

  constructor(dataDir: string) {
    this.#dataDir = dataDir;
    this.#staging = join(dataDir, STAGING_FOLDER);
    this.#file = join(this.#staging, 'upload');
  }

  async beginUpload(bytes: number): Promise<{ ticket: string }> {
    await this.#assertEmpty();
    this.#begin({});
    await makePrivateDirectory(this.#staging);
    await writeFile(this.#file, '', { mode: 0o600 });
    await guardSpace(this.#dataDir, this.#staging, bytes);
    this.#upload?.expiry.cancel();
    const expiry = clock.setTimer(UPLOAD_KEPT_MS, () => void rm(this.#file).catch(() => {}));
    this.#upload = { ticket: randomUUID(), bytes, expiry };
    return { ticket: this.#upload.ticket };
  }

  async upload({ ticket, offset, data }: Parameters<Restorer['upload']>[0]): Promise<void> {
    const [upload, bytes] = [this.#upload, Buffer.from(data, 'base64')];
    if (!upload || !equalSecrets(ticket, upload.ticket) || offset + bytes.length > upload.bytes)
      refuse('This upload has ended. Start it again.');
    const file = await open(this.#file, 'r+');
    await file.write(bytes, 0, bytes.length, offset).finally(() => file.close());
  }

  async start(request: RestoreRequest): Promise<RestoreState> {
    await this.#assertEmpty();
    this.#begin({ progress: {}, isConfirmed: request.confirm !== undefined });
    this.#run(request).catch((error: unknown) => this.#fail(error));
    return this.state;
  }

  /**
   * Gives the site that was restored into the staging folder this node's address and ports. If its settings work on this machine, marks it
   * to replace the current site at the next start. Resolves with false if nothing was staged; otherwise the caller must restart the node.
   */
  async adopt({ network, state }: NodeSetup, choice: NodeChoice): Promise<boolean> {
    const staged = this.#staged;
    if (staged === undefined) return false;
    [this.#staged, this.state] = [undefined, {}];
    try {
      // Reject settings that name a path: a missing file would stop the node, and an uploaded backup must not access local files.
      const path = /"(\w+(?:File|Dir))":/.exec(JSON.stringify(loadSettings(staged).sections))?.[1];
      if (path) refuse(`its settings.yaml has ${path}, which names a path. Restore it from the command line.`);
      // Keep the backup's advertised host name where possible, since devices check the certificate against that name.
      const saved = (await settleNetwork(staged, {}).catch(() => undefined))?.advertise;
      const name = saved && !isIP(saved) && !isLoopback(network.bindAddress) ? saved : undefined;
      const [{ listen, advertise = name }, { portBase, roles }] = [network, ownRecord(state)];
      await prepareNode(staged, { ...choice, listen, advertise, portBase, roles });
      await commitStagedSite(this.#dataDir, staged);
    } catch (error) {
      this.state.isConfirmed = true;
      this.#fail(`The site was not restored: ${messageOf(error).replaceAll(staged, 'the backup')}`);
    }
    return true;
  }

  stop(): void {
    this.#stopped.abort();
    this.#upload?.expiry.cancel();
  }

  async #run(request: RestoreRequest): Promise<void> {
    const { findBackups, runRestore } = await import('./restore-source.ts');
    const { state } = this;
    const { confirm, source = this.#file } = request;
    const onProgress = (progress: RestoreState['progress']) => Object.assign(state, { progress });
    // An encrypted installation stays encrypted, with its own key.
    const [own, note] = [keyFor(this.#dataDir), findKeyNote(this.#dataDir)];
    if (own && request.keyFile && !readKeyFile(request.keyFile).id.equals(own.id))
      refuse("This installation is encrypted with another key. Install it again with the backup's key, or with none.");
    const keyFile = own?.file ?? request.keyFile;
    if (keyFile && !relative(this.#dataDir, keyFile).startsWith('..'))
      refuse('Keep the key file outside the data folder.');
    const job = { ...request, source, keyFile, signal: this.#stopped.signal, onProgress };
    if (confirm === undefined) {
      state.found = await findBackups(job);
      state.backup = await runRestore({ ...job, ...state.found[0] }, '--dry-run', '--unverified');
      state.progress = undefined;
      return;
    }
    await makePrivateDirectory(this.#staging);
    const staged = await mkdtemp(join(this.#staging, 'site-'));
    const choices = confirm.revokeSites.map((name) => `--revoke-site=${name}`);
    if (confirm.trial) choices.push('--trial');
    if (confirm.disconnectHub) choices.push('--disconnect-hub');
    if (confirm.withoutKey) choices.push('--without-key');
    if (confirm.unencrypted && !keyFile) choices.push('--unencrypted');
    try {
      await runRestore(job, '--data', staged, '--single-node', '--keep-sites', ...choices);
      // The installation's own note is set aside with its other files.
      if (note) await writeKeyNote({ ...note, folder: staged });
      // Check again that the site is empty, since it kept running during the restore and may have received data.
      await this.#assertEmpty();
    } catch (error) {
      await rm(staged, { recursive: true, force: true });
      throw error;
    }
    this.#staged = staged;
    this.onStaged();
  }

  #begin(state: RestoreState): void {
    if (this.state.progress) refuse('Another backup is being read. Try again when that has ended.');
    this.state = state;
  }

  #fail(error: unknown): void {
    Object.assign(this.state, { progress: undefined, problem: messageOf(error).replaceAll(this.#file, 'The file') });
  }

  async #assertEmpty(): Promise<void> {
    const reason = await (await import('../../offline/restore/empty-site.ts')).whyNotEmpty(this.#dataDir);
    if (reason !== undefined) refuse(`This site is kept, since ${reason}. Only a new installation can be restored.`);
  }
}
