// The only two reasons for which today's code may differ from an earlier release.
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/cluster.ts';
import { hasHeading } from '../../support/manual.ts';

export type Excuse =
  /** The release gave a wrong result, as the test with this title shows. */
  | { readonly corrects: string; readonly file: string; readonly test: string }
  /** The manual states the difference as a limit under this heading, in whatever words. */
  | { readonly limit: string; readonly page: string; readonly heading: string };

/** Returns the excuses whose test or heading does not exist. */
export function unfounded(excuses: readonly Excuse[]): Excuse[] {
  return excuses.filter((excuse) =>
    'test' in excuse
      ? !fs.readFileSync(path.join(repository, excuse.file), 'utf8').replaceAll(/\s+/g, ' ').includes(excuse.test)
      : !hasHeading(excuse.page, excuse.heading),
  );
}
