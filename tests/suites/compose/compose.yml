services:
  events:
    image: apache/kafka:4.1.1
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: INTERNAL://:29092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://events:29092
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@events:9093
  topics:
    image: apache/kafka:4.1.1
    command: /opt/kafka/bin/kafka-topics.sh --bootstrap-server events:29092 --create --topic orders
  db:
    image: postgres:16
    environment: { POSTGRES_USER: clerk, POSTGRES_PASSWORD: not-copied, POSTGRES_DB: shop }
    volumes: ["./schema.sql:/docker-entrypoint-initdb.d/schema.sql"]
  migrate:
    image: postgres:16
    command: psql -h db -U clerk shop -c "SELECT pg_sleep(3); ALTER TABLE drafts RENAME TO orders"
    depends_on: [db]
  billing:
    build: ./worker
    environment: { DB: "postgresql://clerk:not-copied@db/shop" }
    depends_on:
      migrate: { condition: service_completed_successfully }
