import type { CoordinatorStatus } from '../../../../../core/coordination/types.ts';
import type { GroupNode } from '../../../consensus/index.ts';
import { LogCoordinator, type LogCoordinatorDeps } from '../log/index.ts';

type RaftCoordinatorDeps = LogCoordinatorDeps & { group: GroupNode };

export class RaftCoordinator extends LogCoordinator {
  readonly #deps: RaftCoordinatorDeps;

  constructor(deps: RaftCoordinatorDeps) {
    super(deps);
    this.#deps = deps;
  }

  /**
   * Forces the commit index to disk by committing an empty transaction, which changes no key or revision. This works because every member,
   * whatever its Lattice version, saves the commit index when it appends a log entry. A change of the index alone is not saved, which
   * halves the disk writes for leases and failovers.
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
