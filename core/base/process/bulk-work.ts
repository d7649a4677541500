/** How many long tasks, such as exports, are keeping this process busy without needing a larger heap. */
export const bulkWork = { running: 0 };
