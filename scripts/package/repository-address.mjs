// The address of the repository on GitHub, which the workflows pass in DISTROKV_REPOSITORY. GitHub's own variables are
// not read, because they name another project when its workflow installs this package from Git.
import { Failure } from '../processes.mjs';

/** Returns undefined if the package or the site is built without an address. */
export function repositoryAddress() {
  const address = process.env.DISTROKV_REPOSITORY || undefined;
  if (address !== undefined && !/^https:\/\/[\w.-]+\/[\w.-]+\/[\w.-]+(?<!\.git)$/.test(address))
    throw new Failure(`DISTROKV_REPOSITORY is "${address}"; give it the form https://HOST/OWNER/NAME, or unset it`);
  return address;
}
