import type { GroupNode } from '../../../consensus/index.ts';
import type { CoordinatorStatus } from '../../types.ts';
import { LogCoordinator, type LogCoordinatorDeps } from '../log/index.ts';

type RaftCoordinatorDeps = LogCoordinatorDeps & { group: GroupNode };

export class RaftCoordinator extends LogCoordinator {
  readonly #deps: RaftCoordinatorDeps;

  constructor(deps: RaftCoordinatorDeps) {
    super(deps);
    this.#deps = deps;
  }

  /**
   * A member writes its commit index only with an entry, which halves the writes of leases and failovers. This empty entry changes
   * no key or revision, and commits once the index is on this member's disk and a majority's, whichever release they run.
   */
  async saveCommitIndex(): Promise<void> {
    await this.transaction({ compare: [], success: [], failure: [] });
  }

  async status(): Promise<CoordinatorStatus> {
    const { status } = this.#deps.group;
    const { revision, compactedRevision } = this.#deps.machine.state;
    return {
      driver: 'raft',
      ...(status?.leader === undefined ? {} : { leader: status.leader }),
      term: status?.term ?? 0,
      revision,
      compactedRevision,
      members: (status?.members ?? []).map(({ name, role }) => ({ name, role })),
    };
  }
}
