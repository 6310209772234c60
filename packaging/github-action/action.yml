name: Tribunal
description: Installs Tribunal, puts it on PATH, and runs Kafka fault scenarios.
inputs:
  tarball:
    description: URL or path of a Tribunal tarball. Without it the action builds its own commit, which takes minutes.
    default: ""
  scenarios:
    description: Scenario files or folders, one on each line. If empty, the action only installs.
    default: tribunal/
  junit:
    description: The file for JUnit XML.
    default: target/tribunal/junit.xml
runs:
  using: composite
  steps:
    - name: Install Tribunal and run scenarios
      shell: bash
      env:
        TARBALL: ${{ inputs.tarball }}
        SCENARIOS: ${{ inputs.scenarios }}
        JUNIT: ${{ inputs.junit }}
      run: bash "$GITHUB_ACTION_PATH/run.sh"
