/** The state of the daemon that disciplines the system clock, as the daemon reports it. */
export type Discipline =
  | {
      /** The daemon and its time source, for display. */
      source: string;
      /** This machine's stratum, if the daemon reports it. */
      stratum: number | undefined;
      /** Maximum offset of the wall clock from UTC. */
      uncertaintyMs: number;
    }
  /** The clock is not synchronised, or its state is unknown. */
  | { refused: string };
