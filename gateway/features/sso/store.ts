import { decryptSecret, encryptSecret, type SiteKeyRing } from '../../../core/auth/index.ts';
import { type SsoSettings, ssoSettingsSchema } from '../../../core/operations/sso.ts';
import { type Act, type AuditLogOptions, auditedTransaction } from '../../cluster/audit-log/index.ts';
import type { Coordinator, Operation } from '../../cluster/coordination/index.ts';

const key = 'lattice/sso/v1/settings';
const PURPOSE = 'sso';

/** The provider and its groups, as one encrypted KV entry. An entry that cannot be read admits nobody. */
export class SsoStore {
  readonly #options: AuditLogOptions & { group: Coordinator; keys: SiteKeyRing };

  constructor(options: AuditLogOptions & { group: Coordinator; keys: SiteKeyRing }) {
    this.#options = options;
  }

  async read(): Promise<{ settings: SsoSettings | undefined; revision: number }> {
    const entry = await this.#options.group.get(key);
    const settings = entry && ssoSettingsSchema.safeParse(decryptSecret(PURPOSE, entry.value, this.#options.keys)).data;
    return { settings, revision: entry?.modRevision ?? 0 };
  }

  /** Commits `next` of the latest settings together with the audit entry. */
  async change(act: Act, next: (settings: SsoSettings | undefined) => SsoSettings | undefined): Promise<void> {
    for (let isDone = false; !isDone; ) {
      const { settings, revision } = await this.read();
      const put: Operation = {
        op: 'put',
        key,
        value: encryptSecret(PURPOSE, next(settings) ?? null, this.#options.keys),
      };
      ({ succeeded: isDone } = await auditedTransaction(this.#options, act, {
        compare: [{ key, target: 'modRevision', op: '=', value: revision }],
        operations: [put],
      }));
    }
  }
}
