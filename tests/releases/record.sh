#!/usr/bin/env bash
# record.sh COMMIT RELEASE writes testdata/RELEASE with today's recorder and the product code of a commit.
# The recorder follows today's packages, so record a release before they change.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."
"$here/in-checkout.sh" "$1" sh -ec '
  cd tests/releases
  rm -rf record goldenlog site
  cp -r "$0/record" "$0/goldenlog" "$0/site" .
  cd ../..
  go run ./tests/releases/record "$0/testdata/$1"' "$here" "$2"
