# A hunt in 16 parts as an Indexed Job, and a Job that merges them: set the image and the claim, then
#   kubectl apply -f kubernetes.yaml
# The Job that merges is refused while parts are missing, and tries again until all are there.
apiVersion: batch/v1
kind: Job
metadata:
  name: tribunal-hunt
spec:
  completionMode: Indexed
  completions: 16
  parallelism: 16
  backoffLimitPerIndex: 2 # A failed shard does not stop the others.
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: hunt
          image: tribunal:latest
          command: ["/bin/sh", "-c"]
          args:
            - |
              tribunal hunt --seeds 0..1000000 --budget 50m \
                --partition "hash:$((JOB_COMPLETION_INDEX + 1))/16" --shared /farm --regressions /farm/regressions
              # A finding is a result. Only a task that has not finished fails its pod, and then continues in the next.
              [ -e "/farm/task-$((JOB_COMPLETION_INDEX + 1))-of-16.done" ]
          resources:
            requests: { cpu: "2", memory: 512Mi }
          volumeMounts:
            - { name: farm, mountPath: /farm }
      volumes:
        - name: farm
          persistentVolumeClaim: { claimName: tribunal-farm }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: tribunal-merge
spec:
  backoffLimit: 100
  template:
    spec:
      restartPolicy: OnFailure
      containers:
        - name: merge
          image: tribunal:latest
          command: ["/bin/sh", "-c"]
          args:
            - |
              tribunal merge /farm --out /farm/merged.json --junit /farm/junit.xml
              status=$?
              [ "$status" -ge 100 ] && [ "$status" -le 120 ] && exit 0
              exit "$status"
          volumeMounts:
            - { name: farm, mountPath: /farm }
      volumes:
        - name: farm
          persistentVolumeClaim: { claimName: tribunal-farm }
