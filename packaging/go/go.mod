module tribunal-kafka

go 1.27.0
