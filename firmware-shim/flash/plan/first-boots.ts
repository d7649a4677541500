/**
 * How an image takes what is to be done at its first boot. `cloud-init`: Raspberry Pi OS of Debian 13, Ubuntu. `firstrun`: Raspberry Pi
 * OS of Debian 12 and before. `rpi-preseed`: the form that follows cloud-init.
 */
export const FIRST_BOOTS = ['cloud-init', 'firstrun', 'rpi-preseed'] as const;
export type FirstBoot = (typeof FIRST_BOOTS)[number];

/** Reads a file of the boot partition as it was before flashing; undefined if it does not exist. */
export type ReadBootFile = (path: string) => string | undefined;

/** What a form adds to the boot partition. */
export interface FirstBootFiles {
  files: Record<string, string>;
  /** Added to the one line of cmdline.txt. */
  parameters: readonly string[];
}
