// Builds the newest kubeadm from Kubernetes' Go module, because conda-forge has no package of it.
import { fromScript } from '../../../scripts/guest/downloads.mjs';

export const NEWEST = '1.37.3';

const [MAJOR, MINOR] = NEWEST.split('.');
const STAMPS = [`gitVersion=v${NEWEST}`, `gitMajor=${MAJOR}`, `gitMinor=${MINOR}`];
/** The module refers to its libraries by paths that it does not contain. Without optimization, the build is much shorter. */
const BUILD = `go mod init build
  go mod edit -require k8s.io/kubernetes@v${NEWEST}
  for library in $(sed -n 's|=> ./staging/.*||p' "$(go list -mod=mod -m -f '{{.GoMod}}' k8s.io/kubernetes@v${NEWEST})"); do
    go mod edit -replace $library=$library@v${NEWEST.replace(/^1/, '0')}
  done
  CGO_ENABLED=0 go build -mod=mod -gcflags='all=-N -l -dwarf=false' \\
    -ldflags='-s -w ${STAMPS.map((stamp) => `-X k8s.io/component-base/version.${stamp}`).join(' ')}' k8s.io/kubernetes/cmd/kubeadm`;

/** Resolves with the path of the program. */
export const newestKubeadm = async () => `${await fromScript('kubeadm', BUILD)}/kubeadm`;
